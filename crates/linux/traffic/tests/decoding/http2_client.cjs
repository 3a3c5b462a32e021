// Sends pairs of requests on one connection. The second of each refers to the first one's headers.
const { once } = require("node:events");
const http2 = require("node:http2");
const { text } = require("node:stream/consumers");

async function main() {
  const [url, tableBytes] = process.argv.slice(2);
  const session = http2.connect(url, { settings: { headerTableSize: Number(tableBytes) } });
  session.setTimeout(60_000, () => process.exit(1));
  await once(session, "localSettings");
  for (const tag of "aabbcc") {
    // The headers need two frames, and two bodies are more than the connection's window.
    const stream = session.request({ ":method": "POST", "x-tag": tag, "x-long": "~".repeat(20_000) });
    stream.end(Buffer.alloc(40_000));
    const [headers] = await once(stream, "response");
    console.log(`${await text(stream)}${headers[":status"]}`);
  }
  session.destroy();
}

main();
