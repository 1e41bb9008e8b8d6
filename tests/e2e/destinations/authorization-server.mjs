// An OAuth2 server that keeps its tokens in memory. Prints a line of JSON for each token. Arguments: port, client secret.
import Provider from "oidc-provider";

const [port, secret] = process.argv.slice(2);
const client = (id) => ({
  client_id: id,
  client_secret: secret,
  token_endpoint_auth_method: ["body", "api"].includes(id)
    ? "client_secret_post"
    : "client_secret_basic",
  grant_types: ["client_credentials"],
  redirect_uris: [],
  response_types: [],
});
const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: ["basic", "body", "short", "long", "proxied", "api"].map(client),
  scopes: ["events:write"],
  clockTolerance: 0,
  ttl: { ClientCredentials: (_context, _token, { clientId }) => (clientId === "short" ? 5 : 3600) },
  features: {
    clientCredentials: { enabled: true },
    devInteractions: { enabled: false },
    introspection: { enabled: true, allowedPolicy: () => true },
    revocation: { enabled: true, allowedPolicy: () => true },
  },
});
provider.on("grant.success", ({ oidc, body, headers }) => {
  console.log(
    JSON.stringify({
      client: oidc.client.clientId,
      token: body.access_token,
      clientAuth: headers.authorization ? "basic" : "body",
    }),
  );
});
provider.listen(Number(port), "127.0.0.1");
