// Posts its standard input as JSON, and prints the answer's body and then its status.
// Usage: node post.mjs fetch|http whole|stream URL IDEMPOTENCY_KEY

import { request } from "node:http";
import { argv, stdin, stdout } from "node:process";
import { buffer, text } from "node:stream/consumers";

const [library, way, url, key] = argv.slice(2);
const options = { method: "POST", headers: { "Content-Type": "application/json", "Idempotency-Key": key } };
const body = way === "stream" ? stdin : await buffer(stdin);

if (library === "fetch") {
  const answer = await fetch(url, { ...options, body, duplex: "half" });
  stdout.write(`${await answer.text()}${answer.status}`);
} else {
  const call = request(url, options, async (answer) => stdout.write(`${await text(answer)}${answer.statusCode}`));
  if (way === "stream") body.pipe(call);
  else call.end(body);
}
