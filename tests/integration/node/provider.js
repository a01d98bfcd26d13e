// npm's oidc-provider, for sign_on_test.py: node provider.js PORT CONSOLE_URL SECRET. Any password is right.
"use strict";

const [port, consoleUrl, secret] = process.argv.slice(2);
const flow = { application_type: "native", redirect_uris: [consoleUrl, "http://127.0.0.1/callback"] };

import(require.resolve("oidc-provider")).then(({ default: Provider }) => {
  const provider = new Provider(`http://127.0.0.1:${port}`, {
    clients: [
      { client_id: "public", token_endpoint_auth_method: "none", ...flow },
      { client_id: "confidential", client_secret: secret, ...flow },
    ],
    pkce: { required: () => true },
    claims: { openid: ["sub"], groups: ["groups"] },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: ["staff"] }) }),
  });
  // Its own pages would load a font from the internet.
  provider.use(async (context, next) => {
    await next();
    if (typeof context.body === "string") context.body = context.body.replace(/@import url\(.*?\);/g, "");
  });
  provider.listen(Number(port), "127.0.0.1", () => console.log("the provider listens"));
});
