"""key_updates.py HOST PORT COUNT

Sends COUNT TLS key updates and a startup packet in one piece, and prints whether the server answers.
Python's ssl module cannot update keys, so this calls OpenSSL.
"""
import ctypes
import socket
import struct
import sys

openssl = ctypes.CDLL("libssl.so.3")


def call(name, *arguments, returns=ctypes.c_int):
    function = getattr(openssl, name)
    function.restype = returns
    return function(*arguments)


def make(name, *arguments):
    return ctypes.c_void_p(call(name, *arguments, returns=ctypes.c_void_p))


host, port, count = sys.argv[1:]
connection = socket.create_connection((host, int(port)))
connection.sendall(struct.pack("!IHH", 8, 1234, 5679))
assert connection.recv(1) == b"S"
tls = make("SSL_new", make("SSL_CTX_new", make("TLS_client_method")))
call("SSL_set_fd", tls, connection.fileno())
assert call("SSL_connect", tls) == 1

unsent = make("BIO_new", make("BIO_s_mem"))
call("SSL_set0_wbio", tls, unsent)
for _ in range(int(count)):
    assert call("SSL_key_update", tls, 0) == 1 and call("SSL_do_handshake", tls) == 1
startup = struct.pack("!IHH", 23, 3, 0) + b"user\0postgres\0\0"
call("SSL_write", tls, startup, len(startup))
data = ctypes.create_string_buffer(64 * int(count) + 1024)
length = call("BIO_read", unsent, data, len(data))
try:
    connection.sendall(data.raw[:length])
except ConnectionError:
    pass
print("answered" if call("SSL_read", tls, data, 1) == 1 and data.raw[:1] == b"R" else "closed")
