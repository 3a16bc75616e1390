// read_task.cjs PORT SOCKET_DIRECTORY - the peer of bench_busy.py: GET /ID
// returns that task's row, by Node.js and pg.
const http = require("node:http");
const { Pool } = require("pg");

const [port, host] = process.argv.slice(2);
const pool = new Pool({ host, user: "app", database: "payonce" });

http.createServer(async (request, response) => {
	const { rows } = await pool.query(
	    "SELECT * FROM payonce.generation_task WHERE id = $1",
	    [request.url.slice(1)]);
	response.setHeader("content-type", "application/json");
	response.end(JSON.stringify(rows[0]));
}).listen(port, "127.0.0.1", () => console.log("ready"));
