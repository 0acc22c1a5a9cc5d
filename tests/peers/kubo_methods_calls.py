"""The calls of kubo_methods.sh in the order in which they run, and the differences that it allows.

A line has a mode, and calls in the client's language. `a|b(x)` calls both methods. Names in capitals are the variables
of `Side`. Kubo must succeed unless the mode is `fails`. The mode says what is compared:

    equal   the values
    set     the values, with lists in any order
    shape   keys and types
    first   the shape of the first item of an endless stream
    log     the shape of the common fields of the first log entry
    last    the result that follows any progress reports
    tree    the keys and types that occur in the tree of commands
    found   the shape of the results among the events of a DHT lookup
    tar     the entries of an archive
    saved   the downloaded files
    fails   only that both fail: Kubo has removed or disabled the endpoint, or the client does not use it correctly
"""

# For each client, the methods that may differ and their endpoints, which the manual must list as different or absent.
ALLOWED = {
    "kubo_rpc_client": {
        "config.getAll": "config/show",
        "config.profiles.apply": "config/profile/apply",
        "diag.cmds": "diag/cmds",
        "diag.sys": "diag/sys",
        "id": "id",
        "log.*": "log",
        "provide.stat": "provide/stat",
    },
    "ipfshttpclient": {
        "bitswap.stat": "bitswap/stat",
        "config.get": "config/show",
        "id": "id",
        "pubsub.ls": "pubsub/ls",
        "pubsub.peers": "pubsub/peers",
        "unstable.log.*": "log",
    },
    "aioipfs": {
        "bitswap.ledger": "bitswap/ledger",
        "bitswap.reprovide": "bitswap/reprovide",
        "bitswap.stat": "bitswap/stat",
        "cid.codecs": "cid/codecs",
        "cid.hashes": "cid/hashes",
        "core.id": "id",
        "dag.stat": "dag/stat",
        "id": "id",
        "log.*": "log",
        "name.inspect": "name/inspect",
        "stats.bitswap": "stats/bitswap",
        "swarm.filters_*": "swarm/filters",
        "config.show": "config/show",
        "config.profile_apply": "config/profile/apply",
        "diag.cmds*": "diag/cmds",
        "diag.sys": "diag/sys",
        "filestore.*": "filestore",
        "p2p.*": "p2p",
        # The client cannot parse Kubo's progress lines, so it fails only there.
        "repo.verify": "repo/verify",
        "swarm.peers": "swarm/peers",
        "swarm.resources": "swarm/resources",
    },
}

# These methods send no request, unless a comment gives another reason.
EXCLUDED = {
    "kubo_rpc_client": "bases.* codecs.* hashers.* getEndpointConfig",
    "ipfshttpclient": "close",
    # `shutdown` is `core.shutdown`, which can run only once. `dag.export_to_directory` needs an optional package.
    # `bootstrap.add_default` would add public peers.
    "aioipfs": "allocate_tcp_maddr api_endpoint close get_session timeout timeout_at "
    "shutdown dag.export_to_directory bootstrap.add_default",
}

KUBO_RPC_CLIENT = """
tree  commands()
shape id(); version(); repo.stat(); repo.version(); stats.repo(); stats.bw(); provide.stat()
equal isOnline(); add('text'); addAll([{ path: 'd/a', content: 'a' }]); cat(FILE); ls(TREE); refs(TREE)
equal resolve(`/ipfs/${TREE}/sub`)
tar   get(TREE)
equal block.put(read('hello')); block.get|block.stat|block.rm(cid(BLOCK))
equal dag.put({ a: 1 }); dag.get|dag.resolve(cid(NODE)); dag.export(cid(TREE)); dag.import([read('tree.car')])
equal object.patch.addLink(cid(TREE), { Name: 'new', Hash: cid(FILE) }); object.patch.rmLink(cid(TREE), { Name: 'a' })
equal files.mkdir('/d'); files.write('/file', read('hello')); files.cp('/file', '/d/a'); files.mv('/d/a', '/d/b')
equal files.read('/d/b'); files.rm('/file'); files.ls|files.stat|files.flush('/d')
equal pin.add|pin.rm(cid(SUB)); pin.addAll|pin.rmAll([cid(SUB)]); pin.update(cid(VALUE), cid(SUB))
set   pin.ls()
shape refs.local(); key.gen('a'); key.rename('a', 'b'); key.list(); key.rm('b')
fails key.import('c', String(read('key.pem')), 'password'); mount(); diag.net()
first pubsub.subscribe('topic', handler)
equal pubsub.ls(); pubsub.peers('topic'); pubsub.publish('topic', read('hello')); pubsub.unsubscribe('topic')
equal name.publish(FILE); name.resolve(SELF_NAME)
equal name.pubsub.state()
fails name.pubsub.subs(); name.pubsub.cancel(SELF_NAME)
found routing.provide|routing.findProvs(cid(FILE)); routing.findPeer|dht.query(peerId(PEER))
found routing.put(`/ipns/${NAME}`, read('record')); routing.get(`/ipns/${NAME}`)
shape bitswap.stat|stats.bitswap(); ping(peerId(PEER)); swarm.addrs(); swarm.localAddrs(); swarm.peers()
equal bitswap.wantlist(); bitswap.wantlistForPeer(peerId(PEER))
equal swarm.connect|swarm.disconnect(multiaddr(ADDRESS))
equal config.replace(JSON.parse(read('config.json')))
equal pin.remote.service.add('s', { endpoint: new URL(SERVICE), key: TOKEN }); pin.remote.service.ls()
equal pin.remote.add(cid(TREE), { service: 's' }); pin.remote.ls|pin.remote.rm|pin.remote.ls({ service: 's' })
equal pin.remote.add(cid(SUB), { service: 's' }); pin.remote.rmAll|pin.remote.ls({ service: 's' })
equal pin.remote.service.rm('s'); pin.remote.service.ls()
equal bootstrap.add(multiaddr(ADDRESS)); bootstrap.list(); bootstrap.rm(multiaddr(ADDRESS)); bootstrap.list()
equal config.set('Datastore.StorageMax', '20GB'); config.get('Datastore.StorageMax')
shape config.getAll(); config.profiles.apply('test'); diag.cmds(); diag.sys(); log.ls(); repo.gc()
equal log.level('all', 'error')
log   log.tail()
equal stop()
"""

IPFSHTTPCLIENT = """
shape id(); version(); apply_workarounds(); repo.stat()
equal add('hello'); add_bytes(b'bytes'); add_str('text'); add_json([1]); get_json(VALUE); cat(FILE); ls(TREE)
equal unstable.refs(TREE); resolve(f'/ipfs/{TREE}/sub'); block.put('hello'); block.get|block.stat(BLOCK)
saved get(TREE)
equal dag.put('value.json'); dag.get|dag.resolve(NODE); dag.export(TREE); dag.imprt('tree.car')
equal object.diff(TREE, SUB); object.patch.add_link(TREE, 'new', FILE); object.patch.rm_link(TREE, 'a')
fails object.data|object.get|object.links|object.stat(TREE); object.new(); object.put('value.json')
fails object.patch.append_data|object.patch.set_data(TREE, 'hello'); dns('example.invalid')
equal files.mkdir('/d'); files.write('/file', 'hello'); files.cp('/file', '/d/a'); files.mv('/d/a', '/d/b')
equal files.read('/d/b'); files.rm('/file'); files.ls|files.stat('/d')
equal pin.add|pin.rm(SUB); pin.update(VALUE, SUB); pin.ls(); pin.verify(TREE)
shape unstable.refs.local(); key.gen('a', 'ed25519'); key.gen('r', 'rsa'); key.rename('r', 'b'); key.list(); key.rm('b')
equal bitswap.wantlist(); pubsub.ls(); pubsub.peers(); name.publish(FILE); name.resolve()
fails dht.findpeer(PEER); dht.findprovs(FILE); dht.get(f'/ipns/{NAME}'); dht.put(f'/ipns/{NAME}', 'value')
found dht.query(PEER)
shape bitswap.stat(); ping(PEER); swarm.addrs(); swarm.peers()
fails pubsub.subscribe(TOPIC); pubsub.publish(TOPIC, 'text'); swarm.connect|swarm.disconnect(ADDRESS)
fails swarm.filters.add|swarm.filters.rm('/ip4/192.0.2.0/ipcidr/24')
equal bootstrap.add(ADDRESS); bootstrap.list(); bootstrap.rm(ADDRESS); bootstrap.list()
equal config.set('Datastore.StorageMax', '20GB')
fails config.replace(json.loads(Path('config.json').read_text()))
shape config.get(); unstable.log.ls(); repo.gc()
equal unstable.log.level('all', 'error')
log   unstable.log.tail()
equal stop()
"""

AIOIPFS = """
shape id|core.id(); version|core.version(); agent_version_get()
tree  commands|core.commands()
fails core.version_deps(); repo.verify()
equal agent_version_post011(); agent_version_post0418(); agent_version_superioreq('0.40.0')
shape repo.stat|stats.repo(); repo.version(); stats.bw()
equal add|core.add('hello'); add_bytes|core.add_bytes(b'bytes'); add_str|core.add_str('text')
equal add_json|core.add_json([1]); core.add_generic|core.add_single(aioipfs.multi.multiform_bytes(b'part'))
equal cat|core.cat(FILE); ls|core.ls|core.ls_streamed(TREE); refs.refs(SUB); core.resolve(f'/ipfs/{TREE}/sub')
saved get|core.get|getgen|core.getgen(TREE)
equal block.put('hello'); block.get|block.stat|block.rm(BLOCK)
equal dag.put('value.json'); dag.get|dag.resolve(NODE); dag.export|dag.car_export(TREE)
equal dag.car_import('tree.car'); cid.base32|cid.format(FILE)
set   cid.bases(); cid.codecs(); cid.hashes(); multibase.list()
equal multibase.encode('hello'); multibase.decode|multibase.transcode('encoded')
equal object.diff(TREE, SUB); object.patch.add_link(TREE, 'new', FILE); object.patch.rm_link(TREE, 'a')
fails object.data|object.get|object.links|object.stat(TREE); object.new(); object.put('value.json')
fails object.patch.append_data|object.patch.set_data(TREE, 'hello'); dns|core.dns('example.invalid')
fails file.ls|tar.cat(TREE); tar.add('hello'); core.mount('absent', 'absent')
equal files.mkdir('/d'); files.write('/file', b'new'); files.cp('/file', '/d/a'); files.mv('/d/a', '/d/b')
equal files.read('/d/b'); files.rm('/file'); files.chcid('/d', 1); files.ls|files.stat('/d'); files.flush()
equal filestore.dups(); filestore.ls|filestore.verify(FILE)
last  dag.stat(NODE); pin.add(SUB)
equal pin.rm(SUB); pin.update(VALUE, SUB); pin.ls(); pin.verify()
shape refs.local(); key.gen('a')
equal key.key_import('key', 'b'); key.rename('b', 'c'); key.rm('c')
shape key.list()
fails key.export('a'); key.rotate()
first pubsub.sub('topic')
equal pubsub.ls(); pubsub.peers(); pubsub.pub('topic', 'text')
equal name.publish(FILE); name.resolve|name.resolve_stream(); name.inspect('record')
equal name.pubsub.state()
fails name.pubsub.subs(); name.pubsub.cancel(SELF_NAME)
fails dht.findpeer(PEER); dht.findprovs|dht.provide(FILE); dht.get(f'/ipns/{NAME}')
fails dht.put|routing.put(f'/ipns/{NAME}', 'value')
found dht.query(PEER); routing.provide|routing.findprovs(FILE)
shape routing.findpeer(PEER); routing.get(f'/ipns/{SELF_NAME}')
shape bitswap.stat|stats.bitswap(); bitswap.ledger(PEER); ping|core.ping(PEER)
equal bitswap.wantlist(); bitswap.reprovide()
fails bitswap.unwant(FILE); swarm.limit('value.json', 'system'); swarm.stats('system')
shape swarm.addrs(); swarm.addrs_listen(); swarm.addrs_local(); swarm.peers(); swarm.resources()
equal p2p.listen('/x/a', FREE[0]); p2p.listener_open('/x/b', FREE[0]); p2p.dial('/x/c', FREE[1], f'/p2p/{PEER}')
equal p2p.forward('/x/d', FREE[2], f'/p2p/{PEER}'); p2p.stream_dial('/x/e', FREE[3], f'/p2p/{PEER}')
equal p2p.dial_service(PEER, '/x/f'); p2p.dial_endpoint(f'/p2p/{PEER}/x/g')
shape p2p.ls|p2p.listener_ls|p2p.listeners()
shape p2p.listeners_for_listenaddr(FREE[1]); p2p.listeners_for_targetaddr|p2p.streams_for_targetaddr(FREE[0])
shape p2p.listeners_for_proto|p2p.streams_for_proto|p2p.listener_close('/x/a'); p2p.stream_ls|p2p.streams()
fails p2p.stream_close()
equal swarm.peering.add(ADDRESS); swarm.peering.ls(); swarm.peering.rm(PEER); swarm.connect|swarm.disconnect(ADDRESS)
equal swarm.filters_add|swarm.filters_rm('/ip4/192.0.2.0/ipcidr/24'); config.replace('config.json')
equal pin.remote.service.add('s', SERVICE, TOKEN); pin.remote.service.ls(); pin.remote.add('s', TREE)
equal pin.remote.ls|pin.remote.rm|pin.remote.ls|pin.remote.service.rm('s'); pin.remote.service.ls()
equal bootstrap.add(ADDRESS); bootstrap.list(); bootstrap.rm(ADDRESS); bootstrap.rm_all()
equal config.config('Identity.PeerID'); diag.cmds_clear(); diag.cmds_set_time('1m')
shape config.show(); config.profile_apply('test'); diag.cmds(); diag.sys(); log.ls(); repo.gc()
fails diag.profile()
equal log.level()
log   log.tail()
equal core.shutdown()
"""

CALLS = {"kubo_rpc_client": KUBO_RPC_CLIENT, "ipfshttpclient": IPFSHTTPCLIENT, "aioipfs": AIOIPFS}
