// The lines that users paste into a shell or a manifest. Spokes report their own addresses, so every value is quoted.
import type { Key, Portal } from "./types";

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

/** Without a portmapper, the client must be told the ports, and cannot take locks at the server. */
export function nfsMount(portal: Portal, { host, port }: Address, portmapper: boolean, dir: string): string {
  const options = ["vers=3", "proto=tcp", ...(portmapper ? [] : ["nolock", `port=${port}`, `mountport=${port}`]), ...(portal.read_only ? ["ro"] : [])];
  return `${command("mkdir", "-p", dir)} && ${command("mount", "-t", "nfs", "-o", options.join(","), `${host}:/${portal.name}`, dir)}`;
}

export const fuseMount = (portal: Portal, dir: string) => command("spokefs", "mount", portal.name, dir);

export const s3List = (portal: Portal, url: string) => command("aws", "s3", "ls", "--endpoint-url", url, `s3://${portal.name}/`);

export const s3Environment = (key: Key) =>
  command("export", `AWS_ACCESS_KEY_ID=${key.access_key_id}`, `AWS_SECRET_ACCESS_KEY=${key.secret_access_key ?? ""}`);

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
