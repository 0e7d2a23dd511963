import { useEffect, useState } from "preact/hooks";
import { messageOf, post, sessionEnded, setCSRFToken } from "../lib/api";
import { redirect, route } from "../lib/router";
import { Field, Form } from "../ui/form";
import { Loading, Notice } from "../ui/layout";

export const Brand = () => <div class="brand"><img src="/console/icon.svg" alt="" width="28" height="28" />spokefs</div>;

async function signIn(credentials: { user: string; password: string } | { link: string }) {
  const session = await post<{ csrf_token: string }>("/browser-sessions", credentials);
  sessionEnded.set(false);
  setCSRFToken(session.csrf_token);
}

export function SignIn() {
  const { link } = route.use().params;
  const ended = sessionEnded.use();
  const [linkError, setLinkError] = useState("");
  useEffect(() => {
    document.title = "Sign in · spokefs";
    if (link) signIn({ link }).catch((error) => setLinkError(messageOf(error))).finally(() => redirect("fabric"));
  }, [link]);
  if (link) return <main class="alone"><Brand /><Loading /></main>;
  return (
    <main class="alone">
      <Brand />
      <section class="card">
        <h1>Sign in</h1>
        {linkError ? <Notice tone="warn">{linkError}</Notice> : ended && <Notice>Your session has ended. Sign in again.</Notice>}
        <Form onSubmit={(v) => signIn({ user: v.text("user"), password: v.exact("password") })} buttons={(busy) => <button class="primary" aria-disabled={busy}>Sign in</button>}>
          <Field label="User" name="user" autocomplete="username" required autofocus />
          <Field label="Password" name="password" type="password" autocomplete="current-password" required />
        </Form>
      </section>
      <p class="muted">No password? Run <code>spokefs console</code> at a hub node. It prints a link that signs you in.</p>
      <a class="muted" href="/console/licenses.txt">Open-source licenses</a>
    </main>
  );
}
