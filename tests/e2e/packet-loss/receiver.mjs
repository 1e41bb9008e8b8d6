// Prints the port and the number of each event that arrives. Ports that end with 443 use TLS.
// Usage: node receiver.mjs KEY CERTIFICATE PORT…
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";

const [keyFile, certificateFile, ...ports] = process.argv.slice(2);
const identity = { key: readFileSync(keyFile), cert: readFileSync(certificateFile) };

function record(request, response) {
  if (request.method === "POST") {
    console.log(request.socket.localPort, request.headers["x-hooks-sequence"]);
  }
  request.resume();
  response.end();
}

for (const port of ports) {
  const server = port.endsWith("443")
    ? https.createServer(identity, record)
    : http.createServer(record);
  // A receiver that had closed the connection would reject the late request by itself.
  server.keepAliveTimeout = 0;
  await once(server.listen(Number(port)), "listening");
}
console.log("ready");
