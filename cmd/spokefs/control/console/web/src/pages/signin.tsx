import { useEffect, useState } from "preact/hooks";
import { csrfToken, get, messageOf, post, sessionEnded, setCSRFToken } from "../lib/api";
import { goToProvider, takeProviderAnswer } from "../lib/oidc";
import { useQuery } from "../lib/query";
import { redirect, route } from "../lib/router";
import { Store } from "../lib/store";
import type { BrowserCredentials, BrowserSession, SignInOptions } from "../lib/types";
import { warn } from "../lib/warnings";
import { Field, Form } from "../ui/form";
import { Loading, Name, Notice } from "../ui/layout";

export const Brand = () => (
  <div class="brand">
    <img src="console/icon.svg" alt="" width="28" height="28" />
    spokefs
  </div>
);

/** What the identity provider has sent the browser back with, until it is used. */
export const providerAnswer = new Store(takeProviderAnswer());

async function signIn(credentials: BrowserCredentials) {
  const session = await post<BrowserSession>("/browser-sessions", credentials);
  sessionEnded.set("");
  setCSRFToken(session.csrf_token);
}

export function SignIn() {
  const { link } = route.use().params;
  const answer = providerAnswer.use();
  const ended = sessionEnded.use();
  const options = useQuery([], () => get<SignInOptions>("/sign-in"));
  const [refusal, setRefusal] = useState("");
  // A browser that is signed in goes back to its session, and does not show this page.
  const refuse = (error: unknown) => (csrfToken.value ? warn([messageOf(error)]) : setRefusal(messageOf(error)));
  useEffect(() => {
    document.title = "Sign in · spokefs";
    if (link)
      signIn({ link })
        .catch(refuse)
        .finally(() => redirect("fabric"));
  }, [link]);
  useEffect(() => {
    if (answer)
      (answer instanceof Error ? Promise.reject(answer) : signIn({ oidc: answer }))
        .catch(refuse)
        .finally(() => providerAnswer.set(undefined));
  }, [answer]);
  if (link || answer)
    return (
      <main class="alone">
        <Brand />
        <Loading />
      </main>
    );
  const provider = options.data?.oidc;
  return (
    <main class="alone">
      <Brand />
      <section class="card">
        <h1>Sign in</h1>
        {refusal ? (
          <Notice tone="warn">
            <Name>{refusal}</Name>
          </Notice>
        ) : (
          ended && <Notice>{ended}</Notice>
        )}
        <Form
          onSubmit={(v) => signIn({ user: v.text("user"), password: v.exact("password") })}
          buttons={(busy) => (
            <button class="primary" aria-disabled={busy}>
              Sign in
            </button>
          )}
        >
          <Field label="User" name="user" autocomplete="username" required autofocus />
          <Field label="Password" name="password" type="password" autocomplete="current-password" required />
        </Form>
        {provider && <Form onSubmit={goToProvider} buttons={(busy) => <button aria-disabled={busy}>Use single sign-on</button>} />}
      </section>
      <p class="muted">
        No password? Run <code>spokefs console</code> at a hub node. It prints a link that signs you in.
      </p>
      <a class="muted" href="console/licenses.txt">
        Open-source licenses
      </a>
    </main>
  );
}
