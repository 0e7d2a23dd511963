// Runs an OpenID provider on loopback, and prints its address. The arguments are the console's address and the secret of
// the client "console". The client "spokefs" is public. The provider's own page signs in whoever types a name.
import { createServer } from "node:http";
import { argv, stdout } from "node:process";
import { text } from "node:stream/consumers";
import { URLSearchParams } from "node:url";
import Provider from "oidc-provider";

const [redirect, secret] = argv.slice(2);
const groups = { gina: ["Storage Team"], tara: ["Acme Staff"] };

const server = createServer();
await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
const issuer = `http://127.0.0.1:${server.address().port}`;

const provider = new Provider(issuer, {
  clients: [
    { client_id: "spokefs", redirect_uris: [redirect], token_endpoint_auth_method: "none" },
    { client_id: "console", redirect_uris: [redirect], client_secret: secret },
  ],
  pkce: { required: () => true },
  claims: { email: ["email", "email_verified"], groups: ["groups"] },
  conformIdTokenClaims: false, // puts the claims into the ID token, as most providers do
  features: { devInteractions: { enabled: false } },
  renderError: (context, error) => void (context.body = error),
  findAccount: (_, name) => ({
    accountId: name,
    claims: () => ({ sub: name, email: `${name}@example.org`, email_verified: name !== "unverified", groups: groups[name] }),
  }),
});

async function interact(request, response) {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method === "GET") {
    response.setHeader("Content-Type", "text/html");
    return response.end('<link rel="icon" href="data:,"><form method="post"><input name="name" aria-label="Name at the provider"></form>');
  }
  const accountId = new URLSearchParams(await text(request)).get("name");
  if (!accountId) return provider.interactionFinished(request, response, { error: "access_denied", error_description: "<b>no</b> name" });
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

const serve = provider.callback();
server.on("request", (request, response) =>
  request.url.startsWith("/interaction/") ? interact(request, response) : serve(request, response),
);
stdout.write(`${issuer}\n`);
