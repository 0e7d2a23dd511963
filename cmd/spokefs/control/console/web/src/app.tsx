import type { ComponentType } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { csrfToken, endSession, get, hasStatus, messageOf, remove, setCSRFToken } from "./lib/api";
import { useQuery } from "./lib/query";
import { href, route } from "./lib/router";
import { Me, MeContext, useMe } from "./lib/session";
import type { Identity } from "./lib/types";
import { uploads } from "./lib/uploads";
import { AccountPage } from "./pages/account";
import { AuditPage } from "./pages/audit";
import { ClientsPage } from "./pages/clients";
import { DataPage } from "./pages/data";
import { Uploads } from "./pages/data/upload";
import { FabricPage } from "./pages/fabric";
import { HistoryPage } from "./pages/history";
import { JobsPage } from "./pages/jobs";
import { ResidencyPage } from "./pages/residency";
import { SavingsPage } from "./pages/savings";
import { SetupPage } from "./pages/setup";
import { Brand, providerAnswer, SignIn } from "./pages/signin";
import { act, FormDialog, Overlays, showDialog } from "./ui/dialog";
import { Icon, type IconName } from "./ui/icon";
import { type Children, Empty, Forbidden, Load, Name, Notice } from "./ui/layout";
import { Warnings } from "./ui/warnings";

const pages: [id: IconName, title: string, ComponentType][] = [
  ["fabric", "Fabric", FabricPage],
  ["jobs", "Jobs", JobsPage],
  ["clients", "NFS clients", ClientsPage],
  ["savings", "Savings", SavingsPage],
  ["history", "History", HistoryPage],
  ["data", "Data", DataPage],
  ["residency", "Residency", ResidencyPage],
  ["setup", "Set-up", SetupPage],
  ["audit", "Audit", AuditPage],
  ["account", "Account", AccountPage],
];

const themeKey = "spokefs.theme";
document.documentElement.dataset.theme = localStorage.getItem(themeKey) ?? "system";

export function App() {
  const token = csrfToken.use();
  const { page, params } = route.use();
  const returning = providerAnswer.use() !== undefined;
  return token && !returning && !(page === "sign-in" && params.link) ? <SignedIn key={token} /> : <SignIn />;
}

function SignedIn() {
  const identity = useQuery([], () => get<Identity>("/session"), 30_000);
  if (!identity.data) return <main class="alone"><Brand /><Load query={identity}>{() => null}</Load></main>;
  return <MeContext.Provider value={new Me(identity.data)}><Shell /></MeContext.Provider>;
}

function Shell() {
  const me = useMe();
  const current = route.use().page || "fabric";
  const Page = pages.find(([id]) => id === current)?.[2] ?? NoSuchPage;
  const main = useRef<HTMLElement>(null);
  const previous = useRef(current);
  useEffect(() => {
    if (previous.current !== current) main.current?.focus({ preventScroll: true }); // so that a screen reader starts there
    previous.current = current;
    scrollTo(0, 0);
  }, [current]);
  return (
    <div class="shell">
      <button class="skip" onClick={() => main.current?.focus()}>Skip to the content</button>
      <aside>
        <Brand />
        <nav aria-label="Pages">
          {pages.map(([id, title]) => <a key={id} href={href(id)} aria-current={id === current ? "page" : undefined}><Icon name={id} />{title}</a>)}
        </nav>
        <Account />
      </aside>
      <main ref={main} tabIndex={-1}>
        <div class="pinned"><Uploads /><Warnings /></div>
        <Boundary key={current}>
          {me.canSomewhere("viewer") || current === "account" ? <Page /> : <NoRole />}
        </Boundary>
      </main>
      <Overlays />
    </div>
  );
}

const NoRole = () =>
  <Forbidden>You have no role. Ask an admin for one, or <a href={href("account")}>manage your password and keys</a>.</Forbidden>;

const NoSuchPage = () => <Empty title="There is no such page"><a href={href("fabric")}>Show the fabric</a></Empty>;

/** Keeps the navigation working if a page cannot be drawn. */
function Boundary({ children }: Children) {
  const [error] = useErrorBoundary(reportError) as [unknown, unknown];
  return error ? <Notice tone="bad">This page has failed: {messageOf(error)}</Notice> : <>{children}</>;
}

const signOutMs = 15_000;

function Account() {
  const { user, tenant, tenant_role, roles } = useMe().identity;
  const [theme, setTheme] = useState(document.documentElement.dataset.theme);
  useLayoutEffect(() => localStorage.setItem(themeKey, (document.documentElement.dataset.theme = theme ?? "system")), [theme]);
  // The hub ends a session at once, but answers only when its bucket does. A late answer must not end the next session.
  const [over] = useState(new AbortController());
  useLayoutEffect(() => () => over.abort(), []);
  const signOut = async () => {
    for (const upload of uploads.value) upload.stop.abort();
    // Without the page's half the session is useless, so this works while the hub is down.
    await remove("/session", undefined, AbortSignal.any([over.signal, AbortSignal.timeout(signOutMs)])).catch((error) => {
      if (over.signal.aborted || hasStatus(error, 401)) return;
      endSession("You are signed out here. The hub did not confirm it, and lists the session until it ends.");
    });
    if (!over.signal.aborted) setCSRFToken(null);
    return "";
  };
  const leave = () => {
    if (uploads.value.length === 0) return act(signOut);
    showDialog(
      <FormDialog title="Sign out during an upload?" submit="Stop it and sign out" danger onSubmit={signOut}>
        <p>The files that have arrived stay. The others are not uploaded.</p>
      </FormDialog>,
    );
  };
  const role = tenant ? `${tenant_role ?? "user"} of ${tenant}` : roles.map((b) => b.role + (b.namespace ? ` of ${b.namespace}` : "")).join(", ");
  return (
    <div class="account">
      <p><strong><Name>{user}</Name></strong><small>{role}</small></p>
      <select aria-label="Theme" value={theme} onChange={(event) => setTheme(event.currentTarget.value)}>
        <option value="system">Auto</option>
        <option value="light">Light</option>
        <option value="dark">Dark</option>
      </select>
      <button onClick={leave}>Sign out</button>
    </div>
  );
}
