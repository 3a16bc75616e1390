// relay.mjs PORT VENDOR - passes each request to the vendor and its response
// back, and does nothing else.
import http from "node:http";
import https from "node:https";

const [port, vendor] = process.argv.slice(2);

http.createServer((request, response) => {
	request.pipe(https.request(new URL(request.url, vendor), { method: "POST",
	    headers: { "content-length": request.headers["content-length"] } },
	(answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers))));
}).listen(Number(port), "127.0.0.1", 4096);
