// Stands in for your web server: serves the page, the SDK, the nodes' addresses and the token endpoint.
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";

import { readContext } from "@eunoe/client";
import { build } from "esbuild";

import { issueToken } from "./token.js";

const here = import.meta.dirname;
const { endpoints } = await readContext();
const sdk = { entryPoints: ["@eunoe/client/browser"], bundle: true, format: "esm", minify: true };
const { outputFiles } = await build({ ...sdk, absWorkingDir: here, write: false });
const files = new Map([
  ["/", ["text/html", await readFile(`${here}/index.html`)]],
  ["/eunoe.js", ["text/javascript", outputFiles[0].text]],
  ["/endpoints.json", ["application/json", JSON.stringify(endpoints.map((it) => `http://${it}`))]],
]);

const server = createServer((request, response) => {
  if (request.method === "POST" && request.url === "/token") return issueToken(request, response);
  const [type, content] = files.get(request.url) ?? [];
  if (type === undefined) response.writeHead(404).end();
  else response.writeHead(200, { "content-type": type }).end(content);
});
server.listen(Number(process.env.PORT ?? 8080), "127.0.0.1", () => {
  console.log(`http://localhost:${server.address().port}/`);
});
