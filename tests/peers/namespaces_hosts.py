"""Virtual networks for namespaces.sh. Each host and switch is a new network namespace, without a link to any other."""

import itertools
import subprocess

from harness.nodes import KuboPeer, OwnPeer, SetupError

# Like a home router, it drops unsolicited packets. If it answered them, they would occupy the ports of a hole punch.
NAT_RULES = """
table ip router {
  chain outbound {
    type nat hook postrouting priority 100;
    oifname "wan" masquerade
  }
  chain inbound {
    type filter hook input priority 0;
    iifname "wan" drop
  }
}
"""
ONE_TO_ONE_RULES = """
add chain ip router forwarded { type nat hook prerouting priority -100; }
add rule ip router forwarded iifname "wan" dnat to 10.2.0.1
"""
ENABLE_NAT = ["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward && nft -f -"]


def why_no_nat():
    """Returns None if a namespace can be a NAT router."""
    command = ["unshare", "--net", *ENABLE_NAT]
    result = subprocess.run(command, input=NAT_RULES, capture_output=True, text=True, check=False)
    return f"a NAT can't be set up: {result.stderr.strip()}" if result.returncode else None


class Namespace:
    def __init__(self, network):
        self.network = network
        # This process keeps the namespace alive until its input is closed, also if the test is killed.
        command = ["unshare", "--net", "sh", "-c", "echo && exec cat"]
        holder = network.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        if not holder.stdout.readline():
            raise SetupError("unshare could not create a network namespace")
        self.pid = holder.pid
        self.prefix = ["nsenter", f"--net=/proc/{self.pid}/ns/net"]
        self.ip("link set lo up")

    def ip(self, arguments):
        subprocess.run([*self.prefix, "ip", *arguments.split()], check=True)


class Switch(Namespace):
    """A subnet. Its hosts get addresses in different /16 blocks, because the public DHTs limit the peers in each."""

    def __init__(self, network, first_octet):
        super().__init__(network)
        self.first_octet, self.ports = first_octet, itertools.count(1)
        self.ip("link add name switch type bridge mcast_snooping 0")
        self.ip("link set dev switch up")

    def plug(self, namespace, interface):
        """Connects `namespace`, and returns its address."""
        port = next(self.ports)
        address = f"{self.first_octet}.{port}.0.1"
        self.ip(f"link add name port{port} type veth peer name {interface} netns {namespace.pid}")
        self.ip(f"link set dev port{port} master switch up")
        namespace.ip(f"address add {address}/8 dev {interface}")
        namespace.ip(f"link set dev {interface} up")
        return address


def lan(network):
    return Switch(network, 10)


def internet(network):
    """The ranges reserved for tests won't do, because neither program treats them as public."""
    return Switch(network, 11)


class Host(Namespace):
    """A machine for one node."""

    def __init__(self, switch):
        super().__init__(switch.network)
        self.address = switch.plug(self, "eth0")
        self.ip("route add 224.0.0.0/4 dev eth0")
        self.listen = [f"/ip4/{self.address}/tcp/4001", f"/ip4/{self.address}/udp/4001/quic-v1"]

    def adopt(self, node):
        """Runs the node's daemon and commands on this host."""
        node.command = [*self.prefix, *node.command]
        return self.network.keep(node)

    def own(self, **settings):
        node = self.adopt(OwnPeer(self.network.options.program, self.network.path()))
        return node.up(listen=",".join(self.listen), loopback_dht="false", **settings)

    def kubo(self, **settings):
        return self.adopt(HostedKubo(self.network.options.kubo, self.network.path())).up(self.listen, **settings)


def behind_nat(outside, more_rules=""):
    """A host whose only route to the switch `outside` is through a NAT."""
    inside, router = lan(outside.network), Namespace(outside.network)
    outside.plug(router, "wan")
    gateway = inside.plug(router, "lan")
    subprocess.run([*router.prefix, *ENABLE_NAT], input=NAT_RULES + more_rules, text=True, check=True)
    host = Host(inside)
    host.ip(f"route add default via {gateway}")
    return host


class HostedKubo(KuboPeer):
    def up(self, listen, bootstrap=(), mdns=False, public=False, routing="dht"):
        """With `public`, Kubo is a DHT server and a relay at once, without waiting for its own AutoNAT."""
        settings = {
            "Addresses.Swarm": listen,
            "Discovery.MDNS.Enabled": mdns,
            "Routing.LoopbackAddressesOnLanDHT": False,
        }
        if public:
            settings["Internal.Libp2pForceReachability"] = "public"
        return super().up(bootstrap, routing=routing, settings=settings)

    def has_in_public_dht(self, other):
        return other.id in self.text("stats", "dht", "wan")
