// Prints its port, and answers each request with how many it has seen, a header, and the body's size.
const http = require("node:http");
const http2 = require("node:http2");

let seen = 0;

/**
 * @param {http.IncomingMessage | http2.Http2ServerRequest} request
 * @param {http.ServerResponse | http2.Http2ServerResponse} response
 */
async function answer(request, response) {
  const number = ++seen;
  let bytes = 0;
  for await (const chunk of request) bytes += chunk.length;
  if (request.headers["content-type"] === "application/grpc") {
    response.setHeader("content-type", "application/grpc");
    response.addTrailers({ "grpc-status": "0" });
    // The field `count` of etcd's `RangeResponse`.
    response.end(Buffer.from([0, 0, 0, 0, 2, 0x20, number]));
  } else {
    response.end(`#${number} ${request.headers["x-tag"]} ${bytes} `);
  }
}

/** @type {import("node:net").Server} */
const server = process.argv[2] === "2" ? http2.createServer(answer) : http.createServer(answer);
server.listen(0, "127.0.0.1", () => {
  console.log(String(/** @type {import("node:net").AddressInfo} */ (server.address()).port));
});
process.stdin.on("end", () => process.exit()).resume();
