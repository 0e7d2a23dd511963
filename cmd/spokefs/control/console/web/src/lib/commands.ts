// The lines that users paste into a shell or a manifest. Spokes report their own addresses, so every value is quoted.
import type { Endpoint, Key, Portal } from "./types";

export const shellWord = (word: string) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

const command = (...words: string[]) => words.map(shellWord).join(" ");

export interface Address { host: string; port: string }

/** Splits HOST:PORT or a URL. The host is "" for a listener on all addresses. It returns undefined for anything else. */
export function parseAddress(address: string): Address | undefined {
  const [, host, port] = /^(?:https?:\/\/)?(\w[\w.-]*|\[[0-9a-f:.]+\]|):(\d+)$/i.exec(address) ?? [];
  if (host === undefined || port === undefined) return undefined;
  return { host: host === "0.0.0.0" || host === "[::]" ? "" : host, port };
}

export const isLoopback = (host: string) => /^(127\.|localhost$|\[::1\]$)/.test(host);

/** A snapshot's small files are read about three times as fast from a read-only mount. */
export const fuseMount = (portal: Portal, dir: string) =>
  command("spokefs", "mount", portal.name, dir, ...(portal.snapshot ? ["--read-only"] : []));

export const s3List = (portal: Portal, url: string) => command("aws", "s3", "ls", "--endpoint-url", url, `s3://${portal.name}/`);

export const isUserName = (name: string) => /^[a-z0-9_][a-z0-9_.@+-]{0,62}$/.test(name);

/** Who connects to which portal. host must have passed parseAddress and user isUserName, because Windows has no safe quoting. */
export interface Client { portal: Portal; host: string; user: string; dir: string; portmapper: boolean }

type Line = [label: string, text: string];

function nfsLines({ portal, host, dir, portmapper }: Client, port: string, hasVersion4: boolean): Line[] {
  const mount = (needed: string[]) => {
    const options = [...needed, ...(portal.read_only ? ["ro"] : [])].join(",");
    const flags = options ? ["-o", options] : [];
    return `${command("mkdir", "-p", dir)} && ${command("mount", "-t", "nfs", ...flags, `${host}:/${portal.name}`, dir)}`;
  };
  // Without a portmapper, a client of version 3 must be told the ports, and cannot take locks at the server.
  const ports = portmapper ? [] : ["nolock", `port=${port}`, `mountport=${port}`];
  const version3: Line = ["NFS 3, as root", mount(["vers=3", "proto=tcp", ...ports])];
  return hasVersion4 ? [["NFS, as root", mount(port === "2049" ? [] : [`port=${port}`])], version3] : [version3];
}

function smbLines({ portal, host, user, dir }: Client, port: string): Line[] {
  const bare = host.replace(/^\[|\]$/g, "");
  const share = `//${bare}/${portal.name}`;
  const usual = port === "445";
  const needed = [`user=${user}`, "vers=3.1.1", "iocharset=utf8"]; // some kernels default to Latin-1, and show other names as ???
  const options = [...needed, ...(usual ? [] : [`port=${port}`]), ...(portal.read_only ? ["ro"] : [])];
  const windowsHost = bare === host ? host : `${bare.replaceAll(":", "-")}.ipv6-literal.net`;
  const windows: Line = ["SMB on Windows", `net use Z: \\\\${windowsHost}\\${portal.name} /user:${user}`];
  return [
    ["SMB on Linux, as root", `${command("mkdir", "-p", dir)} && ${command("mount", "-t", "cifs", share, dir, "-o", options.join(","))}`],
    ...(usual ? [windows] : []), // most versions of Windows know no other port
    ["SMB on macOS", command("open", `smb://${encodeURIComponent(user)}@${host}${usual ? "" : `:${port}`}/${portal.name}`)],
    ["smbclient", command("smbclient", share, "-U", user, ...(usual ? [] : ["-p", port]))],
  ];
}

/** Returns the lines with which clients reach a portal at an endpoint, the most common one first. */
export function connectionLines(endpoint: Endpoint, client: Client): Line[] {
  const { portal, host, user } = client;
  const port = parseAddress(endpoint.address)?.port;
  if (!port) return [];
  const url = `${endpoint.address.startsWith("https:") ? "https" : "http"}://${host}:${port}`;
  const curl = (...words: string[]) =>
    command("curl", ...(endpoint.note?.startsWith("self-signed") ? ["--cacert", "files.crt"] : []), "-u", user, ...words);
  switch (endpoint.protocol) {
    case "nfs":
      return nfsLines(client, port, endpoint.note?.includes("v4") ?? false);
    case "s3":
      return [["S3, with an S3 key", s3List(portal, url)]];
    case "smb":
      return smbLines(client, port);
    case "sftp":
      return [["SFTP", command("sftp", "-P", port, `${user}@${host}:/${portal.name}`)]];
    case "ftp": // without %2F, the path would begin in the user's home
      return [["FTP with TLS", curl("--ssl-reqd", `ftp://${host}:${port}/%2F${portal.name}/`)]];
    case "http":
      return [["HTTP, the files API", curl(`${url}/api/v1/list/${portal.name}`)], ["WebDAV address", `${url}/dav/${portal.name}/`]];
  }
  return [];
}

export const s3Environment = (key: Key) =>
  command("export", `AWS_ACCESS_KEY_ID=${key.access_key_id}`, `AWS_SECRET_ACCESS_KEY=${key.secret_access_key ?? ""}`);

/** Returns what was typed as an address to listen on. A port alone stands for all addresses. */
export function listenAddress(typed: string): string {
  const address = /^\d+$/.test(typed) ? `:${typed}` : typed;
  const port = Number(!address.includes("/") && parseAddress(address)?.port);
  if (typed && !(port >= 1 && port <= 65535)) throw new Error(`"${typed}" is neither a port nor HOST:PORT.`);
  return address;
}

export interface JoinOptions { mount?: string; nfs?: string; s3?: string }

export function spokeJoin(token: string, options: JoinOptions): string {
  const flags = (["mount", "nfs", "s3"] as const).flatMap((name) => (options[name] ? [`--${name}`, options[name]] : []));
  return command("spokefs", "spoke", "join", token, ...flags);
}

/** A static volume of the CSI driver, and the claim that binds it. */
export function persistentVolume(portal: Portal): string {
  const name = JSON.stringify(`spokefs-${portal.name}-volume`);
  const mode = portal.read_only ? "ReadOnlyMany" : "ReadWriteMany";
  return `apiVersion: v1
kind: PersistentVolume
metadata: {name: ${name}}
spec:
  capacity: {storage: 1Ti} # not enforced
  accessModes: [${mode}]
  storageClassName: ""
  csi:
    driver: csi.spokefs.io
    volumeHandle: ${name}
    volumeAttributes: {portal: ${JSON.stringify(portal.name)}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ${name}}
spec:
  accessModes: [${mode}]
  storageClassName: ""
  volumeName: ${name}
  resources: {requests: {storage: 1Ti}}
`;
}
