// The provider, and inspectors that use it.
import { once } from "node:events";
import { createServer, request } from "node:http";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";
import { program, read, urls, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";

const SECRET = "secret:of+the/client";

async function serve(handle) {
  const server = createServer(handle).listen(0, "127.0.0.1");
  await once(server, "listening");
  return server.address().port;
}

/** Starts a provider that accepts any user name, and returns its issuer. Only its userinfo endpoint has names and addresses. */
async function startProvider(redirectUrl) {
  const issuer = `http://127.0.0.1:${await serve(async (incoming, response) => {
    if (!incoming.url.startsWith("/interaction/")) return provider.callback()(incoming, response);
    // The package's own page loads fonts from the internet.
    const form =
      '<form method="post"><label>User <input name="user"></label><button>Next</button></form>';
    if (incoming.method === "GET")
      return response.writeHead(200, { "content-type": "text/html" }).end(form);
    const accountId = new URLSearchParams(await text(incoming)).get("user");
    const grant = new provider.Grant({ accountId, clientId: "hooks" });
    grant.addOIDCScope("openid email profile");
    await provider.interactionFinished(incoming, response, {
      login: { accountId },
      consent: { grantId: await grant.save() },
    });
  })}`;
  const provider = new Provider(issuer, {
    clients: [{ client_id: "hooks", client_secret: SECRET, redirect_uris: [redirectUrl] }],
    claims: { email: ["email"], profile: ["name"] },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.com`, name: `Dr. ${sub}` }),
    }),
    pkce: { required: () => true },
    features: { devInteractions: { enabled: false } },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
  });
  return issuer;
}

/** `base` is on localhost, so the browser treats the provider as another site. */
async function startInspectors(base, ports) {
  const redirectUrl = `${base}/login/oidc`;
  const oidc = {
    issuer: await startProvider(redirectUrl),
    client_id: "hooks",
    client_secret: "${OIDC_CLIENT_SECRET}",
    redirect_url: redirectUrl,
  };
  const file = write(
    `${ports[0]}.yaml`,
    `${read("hooks.yaml")}\npublic_url: ${base}\ninspector: ${JSON.stringify({ oidc })}\n`,
  );
  for (const port of ports) {
    const env = {
      HOOKS_CONFIG: file,
      HOOKS_DATABASE_URL: urls.database,
      OIDC_CLIENT_SECRET: SECRET,
      HOOKS_LISTEN: `127.0.0.1:${port}`,
      HOOKS_ADMIN_LISTEN: "127.0.0.1:0",
    };
    await start("inspectors", port, join(dirname(program), "hooks-inspector"), [], { env });
  }
  return base;
}

/** Returns the inspector's address. */
export async function startOne() {
  const port = await freePort();
  return startInspectors(`http://localhost:${port}`, [port]);
}

/** Returns the address of a proxy. Every sign-in starts at one inspector and ends at the other. */
export async function startTwoBelowPath() {
  const ports = [await freePort(), await freePort()];
  const proxy = await serve((incoming, response) => {
    const { url, method, headers } = incoming;
    if (!/^\/hooks(\/|$)/.test(url)) return response.writeHead(404).end();
    const target = {
      host: "127.0.0.1",
      port: ports[method === "POST" ? 0 : 1],
      path: url.slice("/hooks".length) || "/",
    };
    const outgoing = request({ ...target, method, headers, agent: false }, (from) =>
      from.pipe(response.writeHead(from.statusCode, from.headers)),
    );
    incoming.pipe(outgoing).on("error", () => response.destroy());
  });
  return startInspectors(`http://localhost:${proxy}/hooks`, ports);
}
