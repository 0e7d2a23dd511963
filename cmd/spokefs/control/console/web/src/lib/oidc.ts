// Signing in at the identity provider. Only this browser has the state and the verifier, so a code from elsewhere is useless here.
// They are not in sessionStorage, which a browser may lose while the tab is at the provider.
import { post } from "./api";
import { base, storageKey } from "./base";
import type { OIDCCode, OIDCStart } from "./types";

const key = storageKey("oidc");

interface Pending { state: string; verifier: string; hash: string }

export async function goToProvider() {
  const { url, state, verifier } = await post<OIDCStart>("/browser-sessions/oidc", { redirect_uri: base.href });
  localStorage.setItem(key, JSON.stringify({ state, verifier, hash: location.hash } satisfies Pending));
  location.assign(url);
}

/** Returns the provider's answer if the address has one, and goes back to the place from which the sign-in began. */
export function takeProviderAnswer(): OIDCCode | Error | undefined {
  const answer = new URLSearchParams(location.search);
  if (!answer.has("state")) return undefined;
  const pending = JSON.parse(localStorage.getItem(key) ?? "null") as Pending | null;
  localStorage.removeItem(key);
  history.replaceState(null, "", base.href + (pending?.hash ?? ""));
  dispatchEvent(new HashChangeEvent("hashchange"));
  if (pending?.state !== answer.get("state")) return new Error("This sign-in was not started in this browser. Try again.");
  const code = answer.get("code");
  if (!code) return new Error(`The identity provider has refused the sign-in: ${answer.get("error_description") ?? answer.get("error")}`);
  return { code, verifier: pending.verifier, redirect_uri: base.href };
}
