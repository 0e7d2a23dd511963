import { useState } from "preact/hooks";
import { admitsLoopback } from "../../lib/access";
import { connectionLines, isLoopback, isUserName, parseAddress } from "../../lib/commands";
import { useMe } from "../../lib/session";
import type { Endpoint, Portal } from "../../lib/types";
import { Copy } from "../../ui/copy";
import { Field } from "../../ui/form";
import { Name, Notice } from "../../ui/layout";

const order = ["nfs", "s3", "smb", "sftp", "ftp", "http"];
const signsIn = ({ protocol }: Endpoint) => protocol !== "nfs" && protocol !== "s3";

function Trust({ endpoint: { note = "" } }: { endpoint: Endpoint }) {
  if (note.startsWith("host key "))
    return (
      <small>
        The spoke has the <Name>{note}</Name>.
      </small>
    );
  if (note.startsWith("self-signed"))
    return <small>The spoke's certificate is self-signed. Get files.crt from whoever runs the spoke.</small>;
  return null;
}

/** Says why a portal refuses whoever reaches a spoke's NFS at host, if that is certain. */
function nfsRefusal(portal: Portal, host: string): string | undefined {
  if (isLoopback(host) ? admitsLoopback(portal, host) : portal.clients) return undefined;
  if (!portal.clients) return "This portal admits no NFS client but the spoke's own machine, at 127.0.0.1. Change its NFS clients first.";
  return `This portal admits NFS clients only from ${portal.clients.join(", ")}. Give the address at which those reach the spoke.`;
}

interface Props { portal: Portal; dir: string; endpoints: Endpoint[]; machine?: string }

/** Shows the lines for a node's network protocols. */
export function OverNetwork({ portal, dir, endpoints, machine }: Props) {
  const { user: me } = useMe().identity;
  const [typed, setTyped] = useState("");
  const [user, setUser] = useState(isUserName(me) ? me : "user");
  const served = order.flatMap((protocol) => endpoints.find((e) => e.protocol === protocol && parseAddress(e.address)) ?? []);
  if (!served[0]) return null;
  const given = typed.includes(":") && !typed.startsWith("[") ? `[${typed}]` : typed;
  const fromAfar = (e: Endpoint) => e.protocol === "nfs" && !admitsLoopback(portal, "127.0.0.1") && parseAddress(`${machine ?? ""}:1`)?.host;
  const hostOf = (e: Endpoint) => given || parseAddress(e.address)?.host || fromAfar(e) || "127.0.0.1";
  const portmapper = endpoints.some((e) => e.protocol === "portmap" && parseAddress(e.address)?.port === "111");
  const problem =
    given && parseAddress(`${given}:1`)?.host !== given
      ? "Give a host name or an IP address, without a port."
      : !isUserName(user) && "A user's name has lower-case letters, digits and _ . @ + -";
  const section = (e: Endpoint) => {
    const refusal = e.protocol === "nfs" && nfsRefusal(portal, hostOf(e));
    if (refusal) return <Notice key={e.protocol} tone="warn">{refusal}</Notice>;
    const [first, ...others] = connectionLines(e, { portal, host: hostOf(e), user, dir, portmapper }).map(([label, text]) => (
      <Copy key={label} label={label} text={text} />
    ));
    return (
      <div key={e.protocol} class="field">
        {first}
        <Trust endpoint={e} />
        {others.length > 0 && (
          <details>
            <summary>{`Other ${e.protocol.toUpperCase()} clients`}</summary>
            {others}
          </details>
        )}
      </div>
    );
  };
  return (
    <>
      <div class="columns">
        <Field
          label="Address of the spoke"
          placeholder={hostOf(served[0])}
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value.trim())}
          hint="As the client reaches it. 127.0.0.1 works on the spoke's own machine."
        />
        {served.some(signsIn) && (
          <Field
            label="User"
            value={user}
            onInput={(event) => setUser(event.currentTarget.value.trim())}
            hint="For SMB, SFTP, FTP and HTTP. The user needs a user ID."
          />
        )}
      </div>
      {problem ? <Notice tone="warn">{problem}</Notice> : served.map(section)}
    </>
  );
}
