"""Distance on loopback: a TCP relay that delays both directions, and does not limit their rate."""
import contextlib
import queue
import socket
import threading
import time


def spawn(function, *args):
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


class Relay(contextlib.AbstractContextManager):
    def __init__(self, port, target_port, delay_s):
        self.target_port, self.delay_s = target_port, delay_s
        self.listener = socket.create_server(("127.0.0.1", port))
        spawn(self.accept)

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)  # ends accept()
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                spawn(self.serve, self.listener.accept()[0])

    def serve(self, near):
        with near, contextlib.suppress(OSError), \
                socket.create_connection(("127.0.0.1", self.target_port)) as far:
            back = spawn(self.carry, far, near)
            self.carry(near, far)
            back.join()

    def carry(self, source, sink):
        """One direction, up to its end, which is delayed too."""
        in_flight = queue.SimpleQueue()
        sender = spawn(self.deliver, in_flight, sink)
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                in_flight.put((time.monotonic() + self.delay_s, data))
        in_flight.put((time.monotonic() + self.delay_s, b""))
        sender.join()

    @staticmethod
    def deliver(in_flight, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                due, data = in_flight.get()
                time.sleep(max(due - time.monotonic(), 0))
                if not data:
                    break
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)
