"""Puts a PostgreSQL server at a distance."""

import asyncio
import contextlib
import threading


class DistantServer:
    """A TCP relay on loopback to the Unix socket in a directory.  Each round trip takes that many seconds."""

    def __init__(self, directory, round_trip):
        self.socket, self.round_trip = directory / ".s.PGSQL.5432", round_trip
        loop = asyncio.new_event_loop()
        server = loop.run_until_complete(asyncio.start_server(self.relay, "127.0.0.1", 0))
        self.address = f"host=127.0.0.1 port={server.sockets[0].getsockname()[1]}"
        threading.Thread(target=loop.run_forever, daemon=True).start()

    async def relay(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            from_server, to_server = await asyncio.open_unix_connection(self.socket)
            await asyncio.gather(self.delay(reader, to_server), self.delay(from_server, writer))

    async def delay(self, reader, writer):
        later = asyncio.get_running_loop().call_later
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 20):
                later(self.round_trip / 2, writer.write, data)
        await asyncio.sleep(self.round_trip)
        writer.close()
