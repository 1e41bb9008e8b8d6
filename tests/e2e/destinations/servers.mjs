// Starts the servers that the relay delivers to. They end with this process.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { hostname } from "node:os";
import { fileURLToPath } from "node:url";
import { lines, read, run, write } from "../kit/relay.mjs";
import { freePort, receiver, start, startNginx } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";

/** The source address of tinyproxy's connections, by which nginx's log identifies them. */
export const PROXY_ADDRESS = "127.0.0.77";
export const CLIENT_SECRET = "a+b%c:d";

/** Writes `<name>.pem` and `<name>.key`. */
function certificate(name, ...flags) {
  const key = [
    "-newkey",
    "ec",
    "-pkeyopt",
    "ec_paramgen_curve:P-256",
    "-nodes",
    "-keyout",
    `${name}.key`,
  ];
  return run("openssl", [
    "req",
    "-x509",
    ...key,
    "-subj",
    `/CN=${name}`,
    "-days",
    "30",
    "-out",
    `${name}.pem`,
    ...flags,
  ]);
}

/** oidc-provider, with a receiver that accepts only the tokens that introspection reports as active. */
export async function authorizationServer() {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const script = fileURLToPath(new URL("authorization-server.mjs", import.meta.url));
  const launch = () =>
    start("oidc-provider", port, process.execPath, [script, port, CLIENT_SECRET]);
  let child = await launch();
  const call = (route, client, token) =>
    fetch(`${url}/token/${route}`, {
      method: "POST",
      body: new URLSearchParams({ token, client_id: client, client_secret: CLIENT_SECRET }),
    });
  const api = await receiver(async ({ headers }) => {
    try {
      const token = await (
        await call("introspection", "api", headers.authorization?.replace(/^Bearer /, ""))
      ).json();
      return token.active && token.scope === "events:write" ? [200, headers.authorization] : [401];
    } catch {
      return [503];
    }
  });
  return {
    url,
    api,
    /** The tokens issued so far, as `{client, token, clientAuth}`. */
    issued: () =>
      lines(read("oidc-provider.log"))
        .filter((line) => line.startsWith("{"))
        .map((line) => JSON.parse(line)),
    revoke: (client, token) => call("revocation", client, token),
    /** Stops the server while `meanwhile` runs. It loses all tokens. */
    async restart(meanwhile) {
      child.kill("SIGKILL");
      await once(child, "exit");
      await meanwhile();
      child = await launch();
    },
  };
}

export async function nginx(authorization) {
  await certificate("ca");
  const signed = ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"];
  await certificate(
    "server",
    ...signed,
    "-addext",
    `subjectAltName=IP:127.0.0.1,DNS:${hostname()}`,
  );
  for (const name of ["a", "b"])
    await certificate(name, ...signed, "-addext", "extendedKeyUsage=clientAuth");
  const [plain, secure, upstream] = [await freePort(), await freePort(), await receiver()];
  const addresses = [...new Set(["127.0.0.1", process.env.OWN_ADDRESS])];
  write("passwords", `shop:{SHA}${createHash("sha1").update("p:w").digest("base64")}\n`);
  const log = await startNginx(
    plain,
    `
    log_format json escape=json '{"target": "$request_uri", "path": "$uri", "status": $status, "peer": "$remote_addr",'
      '"identity": "$ssl_client_s_dn", "event": "$http_x_hooks_event_id"}';
    server {
      listen 127.0.0.1:${plain};
      ${addresses.map((address) => `listen ${address}:${secure} ssl;`).join(" ")}
      ssl_certificate server.pem; ssl_certificate_key server.key;
      ssl_client_certificate ca.pem; ssl_verify_client optional;
      # A wrong identity could come from a pooled connection or from a resumed session. Cause both.
      ssl_session_cache shared:sessions:1m; keepalive_requests 5;
      location /basic { auth_basic hooks; auth_basic_user_file passwords; proxy_pass ${upstream.url}; }
      location /token { proxy_pass ${authorization.url}; }
      location /api { proxy_pass ${authorization.api.url}; }
      location / { return 200; }
    }`,
  );
  return {
    http: `http://127.0.0.1:${plain}`,
    https: `https://127.0.0.1:${secure}`,
    proxied: `https://${hostname()}:${secure}`,
    log,
    /** Waits for requests of `count` events to `target`, and returns their lines of the access log. */
    untilLogged: (target, count) =>
      until(`${count} events at ${target}`, () => {
        const entries = log().filter((entry) => entry.target === target);
        return new Set(entries.map((entry) => entry.event)).size >= count && entries;
      }),
  };
}

export function tinyproxy() {
  const port = process.env.PROXY_PORT;
  const configuration = write(
    "tinyproxy.conf",
    `Port ${port}\nListen 127.0.0.1\nBind ${PROXY_ADDRESS}\nTimeout 60\nMaxClients 500\n`,
  );
  return start("tinyproxy", port, "tinyproxy", ["-d", "-c", configuration]);
}
