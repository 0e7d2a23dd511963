import { at, list, post, remove } from "../../lib/api";
import { useQuery } from "../../lib/query";
import type { SMBPassword, SSHKey } from "../../lib/types";
import { Copy } from "../../ui/copy";
import { Confirm, Dialog, FormDialog, Opens } from "../../ui/dialog";
import { Field, type Values } from "../../ui/form";
import { Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";

/** The credentials that only spokes check. */
export function FileCredentials({ user, hasSMBPassword }: { user: string; hasSMBPassword?: boolean }) {
  const keys = useQuery([user], () => list<SSHKey>(at`/users/${user}/ssh-keys`));
  const actions = (k: SSHKey) => (
    <Confirm
      verb="Remove"
      about={`SSH key ${k.comment ?? k.fingerprint}`}
      run={() => remove(at`/users/${user}/ssh-keys/${k.fingerprint}`).then(() => "Removed the SSH key.")}
    >
      The SFTP sessions that it has opened end.
    </Confirm>
  );
  const smb = (
    <>
      <Opens dialog={<GenerateSMBPassword user={user} />}>Generate an SMB password</Opens>
      {hasSMBPassword && (
        <Confirm
          verb="Remove"
          about="the SMB password"
          run={() => remove(at`/users/${user}/smb-password`).then(() => "Removed the SMB password.")}
        >
          The user's SMB sessions end.
        </Confirm>
      )}
    </>
  );
  return (
    <>
      <Card title="SSH keys" note="They sign in to SFTP." actions={<Opens dialog={<AddSSHKey user={user} />}>Add an SSH key</Opens>}>
        <Load query={keys}>
          {(all) => (
            <Table
              rows={all}
              rowKey={(k) => k.fingerprint}
              empty={<Empty title="There is no SSH key" />}
              columns={[
                {
                  title: "Fingerprint",
                  cell: (k) => (
                    <code>
                      <Name>{k.fingerprint}</Name>
                    </code>
                  ),
                },
                { title: "Comment", cell: (k) => <Name>{k.comment}</Name> },
                { title: "Type", cell: (k) => k.type },
                { title: "Actions", kind: "actions", cell: actions },
              ]}
            />
          )}
        </Load>
      </Card>
      <Card title="SMB password" note="SMB has a password of its own, which the hub generates." actions={smb} />
    </>
  );
}

function AddSSHKey({ user }: { user: string }) {
  const add = async (v: Values) => {
    if (v.text("key").includes("PRIVATE KEY"))
      throw new Error("That is a private key, and it was not sent. Paste the file that ends in .pub.");
    await post(at`/users/${user}/ssh-keys`, { key: v.text("key") });
    return "Added the SSH key.";
  };
  return (
    <FormDialog title={`Add an SSH key for ${user}`} submit="Add" onSubmit={add}>
      <Field label="Public key" name="key" required hint="The line in a file such as ~/.ssh/id_ed25519.pub." />
    </FormDialog>
  );
}

function GenerateSMBPassword({ user }: { user: string }) {
  const generate = async () => {
    const { password } = await post<SMBPassword>(at`/users/${user}/smb-password`);
    return (
      <Dialog title={`The SMB password of ${user}`}>
        <p>Copy it now. It is not shown again.</p>
        <Copy label="SMB password" text={password} />
      </Dialog>
    );
  };
  return (
    <FormDialog title={`Generate an SMB password for ${user}?`} submit="Generate" danger onSubmit={generate}>
      <p>It replaces the previous one, and ends the user's SMB sessions.</p>
    </FormDialog>
  );
}
