#!/usr/bin/env python3
"""A TCP relay on loopback that records the HTTP traffic to one server.

Usage: relay.py SERVER_PORT LOG

Prints the port it listens on. Appends "request HOST TARGET" to LOG for each request, and "bytes COUNT" for each chunk
of a response. Requests must have no body.
"""

import contextlib
import re
import socket
import sys
import threading

CHUNK_BYTES = 64 * 1024


def forward_requests(client, server, log):
    pending = b""
    with contextlib.suppress(OSError):
        while chunk := client.recv(CHUNK_BYTES):
            *heads, pending = (pending + chunk).split(b"\r\n\r\n")
            for head in heads:
                host = re.search(rb"(?im)^host: *(\S+)", head)
                log.write(b"request %s %s\n" % (host[1] if host else b"-", head.split()[1]))
            server.sendall(chunk)
    # The client has left, so the response is cut off too.
    with contextlib.suppress(OSError):
        server.shutdown(socket.SHUT_RDWR)


def relay(client, server_port, log):
    with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", server_port)) as server:
        for connection in client, server:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Bytes that wait in this buffer are counted even if the client never reads them.
        client.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, CHUNK_BYTES)
        requests = threading.Thread(target=forward_requests, args=(client, server, log), daemon=True)
        requests.start()
        try:
            while chunk := server.recv(CHUNK_BYTES):
                # Logged first, so that the log is complete by the time the client has its response.
                log.write(b"bytes %d\n" % len(chunk))
                client.sendall(chunk)
        finally:
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)
            requests.join()


def main():
    server_port, path = int(sys.argv[1]), sys.argv[2]
    # Unbuffered and in append mode: each line is one write, and the test can truncate the file at any time.
    with open(path, "ab", buffering=0) as log, socket.create_server(("127.0.0.1", 0)) as listener:
        print(listener.getsockname()[1], flush=True)
        while True:
            client, _ = listener.accept()
            threading.Thread(target=relay, args=(client, server_port, log), daemon=True).start()


if __name__ == "__main__":
    main()
