// Three nodes, the minimal chat's server, and nginx with the configuration from the manual.
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

import { devTokenSigner, readContext } from "@eunoe/client";
import { expect } from "@playwright/test";

export const ROOT = join(import.meta.dirname, "../..");
export const EXAMPLE = join(ROOT, "examples/minimal-chat");
export const run = promisify(execFile);

/** Returns the first block of `language` in a Markdown file. */
export async function codeBlock(path: string, language: string) {
  return (await readFile(path, "utf8")).split(`\`\`\`${language}\n`)[1].split("```")[0];
}

export class MinimalStack {
  /** The page, as the example's own server serves it. */
  url = "";
  dir = "";
  private endpoints: readonly string[] = [];
  private readonly children: ChildProcess[] = [];

  get context() {
    return join(this.dir, "context.toml");
  }

  get env() {
    return { ...process.env, EUNOE_CONTEXT: this.context, PORT: "0" };
  }

  async start() {
    this.dir = await mkdtemp(join(tmpdir(), "eunoe-minimal-"));
    await this.dev("--browser", "--detach", "--timeout", "150");
    await this.eunoe("policy", "apply", join(EXAMPLE, "policy.toml"), "--tenant", "shop");
    ({ endpoints: this.endpoints } = await readContext({ path: this.context }));
    for await (const line of createInterface(this.spawn(process.execPath, join(EXAMPLE, "serve.js")).stdout)) {
      this.url = line;
      return;
    }
    throw new Error("serve.js ended before it printed its address");
  }

  async stop() {
    for (const child of this.children) if (child.kill()) await once(child, "exit");
    await this.dev("stop");
    await rm(this.dir, { recursive: true });
  }

  /** Starts nginx, and returns the page's address. `changes` replaces further text of the configuration. */
  async nginx(changes: Record<string, string> = {}) {
    const port = await freePort();
    const [home, url] = [join(this.dir, `nginx-${port}`), `https://localhost:${port}/`];
    await mkdir(join(home, "site"), { recursive: true });
    await copyFile(join(EXAMPLE, "index.html"), join(home, "site/index.html"));
    await writeFile(join(home, "site/endpoints.json"), JSON.stringify([url]));
    const manual = join(ROOT, "docs/operations/nginx.md");
    await run("sh", ["-c", (await codeBlock(manual, "sh")).replace("/srv/chat", `${home}/site`)], { cwd: ROOT });
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost";
    await run("openssl", `${request} -keyout chat.key -out chat.pem`.split(" "), { cwd: home });
    let site = await codeBlock(manual, "nginx");
    for (const [from, to] of Object.entries({
      ...Object.fromEntries(this.endpoints.map((it, index) => [`10.0.0.${index + 1}:7101`, it])),
      "listen 443": `listen 127.0.0.1:${port}`,
      "127.0.0.1:8080": `127.0.0.1:${new URL(this.url).port}`,
      "/etc/nginx/eunoe-ca.pem": join(this.dir, "tls/ca.pem"),
      "/etc/nginx": home,
      "/srv/chat": join(home, "site"),
      "eunoe.example": "localhost",
      ...changes,
    })) {
      expect(site).toContain(from);
      site = site.replaceAll(from, to);
    }
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((it) => `${it}_temp_path ${it};`);
    const http = `include /etc/nginx/mime.types; access_log off; ${temporary.join(" ")}\n${site}`;
    const main = "daemon off; master_process off; pid pid; error_log stderr crit; events {}";
    await writeFile(join(home, "nginx.conf"), `${main}\nhttp { ${http} }`);
    this.spawn("/usr/sbin/nginx", "-e", "stderr", "-p", home, "-c", "nginx.conf");
    await expect(async () => {
      const socket = connect(port, "127.0.0.1");
      await once(socket, "connect");
      socket.destroy();
    }).toPass({ timeout: 60_000 });
    return url;
  }

  /** Returns the id of the node that leads the conversation. The other nodes name it in a header. */
  async leaderOf(id: string) {
    const token = devTokenSigner({ tenant: "shop", path: this.context })({ role: "platform" });
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const body = JSON.stringify({ tenant: "shop", purpose: "support", conversation: { id } });
    let leader = 0;
    await expect(async () => {
      for (const endpoint of this.endpoints) {
        const url = `http://${endpoint}/eunoe.chat.v1.ChatService/ListMessages`;
        const hint = (await fetch(url, { method: "POST", headers, body })).headers.get("eunoe-leader");
        leader ||= this.endpoints.indexOf(hint ?? "") + 1;
      }
      expect(leader).not.toBe(0);
    }).toPass({ timeout: 60_000 });
    return leader;
  }

  async kill(node: number) {
    const ready = await readFile(join(this.dir, "ready.json"), "utf8");
    const { ids, pids } = JSON.parse(ready) as { ids: number[]; pids: number[] };
    process.kill(pids[ids.indexOf(node)], "SIGKILL");
  }

  async restart(node: number) {
    await this.dev("start-node", String(node));
    await expect(async () => {
      const { stdout } = await this.eunoe("cluster", "status", "--role", "operator", "--output", "json");
      const nodes = Array<object>(3).fill({ reachable: true, unsealed: true, lease: "HELD" });
      expect(JSON.parse(stdout)).toMatchObject({ nodes });
    }).toPass({ timeout: 60_000 });
  }

  private eunoe(...words: string[]) {
    return run(join(process.env.EUNOE_BINARIES!, "eunoe"), words, { env: this.env });
  }

  private dev(...words: string[]) {
    return this.eunoe("dev", ...words, "--dir", this.dir);
  }

  private spawn(program: string, ...words: string[]) {
    const child = spawn(program, words, { env: this.env, stdio: ["ignore", "pipe", "inherit"] });
    process.once("exit", () => child.kill());
    this.children.push(child);
    return child;
  }
}

async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}
