// Package portalopts defines the options of a portal, once.
//
// To add an option, append a row to the table, run 'make docs', and write the code that obeys the new field of
// fabric.Policy. The stored record, the REST type, the flag, the output of 'portal list' and the check of the cluster version
// are generated from the row. Only the generator imports this package.
package portalopts

// table is in the order of the stored record. A new row needs name, goType, doc and help. A hub node of the last
// release cannot read it, so it must not be set before the cluster version has it.
var table = []option{
	{
		name: "Name", goType: "string", only: inRecord | inAPI, alwaysIn: inRecord | inAPI,
		doc: "is also the name of its S3 bucket.",
	},
	{
		name: "Namespace", goType: "string", only: inRecord | inAPI | inPolicy, alwaysIn: inRecord | inAPI,
		doc: "has the subtree.",
	},
	{
		name: "Path", goType: "string", only: inRecord | inAPI | inFlags, alwaysIn: inRecord | inAPI, unlisted: true,
		doc:      "is the absolute path of the subtree. \"/\", the default, is the whole namespace.",
		help:     "The subtree to export.",
		flagTags: `default:"/"`,
	},
	{
		name: "ReadOnly", goType: "bool", unlisted: true,
		doc:  "allows no changes.",
		help: "Allow no changes.",
	},
	{
		name: "Protocols", goType: "[]string", alwaysIn: inRecord, unlisted: true,
		doc:  "lists the protocols that serve the portal: nfs, fuse, s3, smb, sftp, ftp, http. Empty means all.",
		help: "Protocols that may serve it: nfs, fuse, s3, smb, sftp, ftp, http, or all, which is the default.",
	},
	{
		name: "Clients", goType: "[]netip.Prefix", flagType: "[]string", unlisted: true,
		doc:      "are the networks that may use the portal over NFS. Empty means loopback only.",
		help:     "Addresses or networks that may mount it over NFS, such as 10.0.0.5 or 10.0.0.0/8. Default: loopback only.",
		flagTags: `clears:"create update"`,
	},
	{
		name: "NoRootSquash", goType: "bool", unlisted: true,
		doc:  "lets uid 0 of NFS clients be root.",
		help: "Treat user ID 0 of NFS clients as root.",
	},
	{
		name: "PrivilegedPorts", goType: "bool",
		doc:  "admits NFS calls only from source ports below 1024, which only a client's root can use.",
		help: "Accept NFS calls only from source ports below 1024, also from a spoke's own machine and its unprivileged_clients.",
	},
	{
		name: "SquashUID", goType: "uint32", unlisted: true,
		doc:      "is the user of a squashed caller; 0 means 65534.",
		help:     "The user that root becomes. Default: 65534.",
		flagTags: `placeholder:"ID"`,
	},
	{
		name: "SquashGID", goType: "uint32", unlisted: true,
		doc:      "is the group of a squashed caller; 0 means 65534.",
		help:     "The group that root becomes. Default: 65534.",
		flagTags: `placeholder:"ID"`,
	},
	{
		name: "DurableAtSpoke", goType: "bool", choice: &choice{name: "Durable", off: "hub", on: "spoke"}, alwaysIn: inAPI,
		doc: "lets Sync return once the changes are in the node's journal, without waiting for the hub.",
		help: "Where data is when fsync returns. hub: in the bucket. spoke: only on that spoke's disk; if the spoke then becomes " +
			"unreachable, other sites cannot use the file.",
	},
	{
		name: "HoldMax", goType: "time.Duration",
		doc: "is how long other sites are kept from a file that is durable only at a partitioned node; 0 means until it returns.",
		help: "With --durable=spoke: release a held file after this long, without its last writes, such as 1h. Default: hold it until " +
			"the spoke is back.",
	},
	{
		name: "StaleOK", goType: "time.Duration",
		doc:  "is how long after the end of the lease cached data may still be read.",
		help: "Let a spoke that has lost the hub serve possibly stale cached data for this long, such as 10m. Default: never.",
	},
	{
		name: "SyncOnClose", goType: "bool",
		doc:  "makes a FUSE close of a file that is open for writing wait like Sync and report its error.",
		help: "Make close on a FUSE mount wait and report errors as fsync does.",
	},
	{
		name: "OrphanHold", goType: "time.Duration",
		doc: "is how long NFS keeps a file open after a READ, so that readers can continue if it is unlinked. If it is 0, they get " +
			"Stale.",
		help: "Let NFS clients keep reading a removed or replaced file until they pause for this long, such as 60s. Default: they get " +
			"ESTALE.",
	},
	{
		name: "FailAfter", goType: "time.Duration",
		doc: "is how long after the end of the lease calls keep waiting for the hub before they return Unavailable. If it is 0, " +
			"Cred.FailAfter applies.",
		help: "Fail requests (EIO, or 503 for S3) this long after the spoke's lease expires, such as 1m. By default FUSE and NFS " +
			"block until the hub is back, and S3 fails after 5s.",
	},
	{
		name: "Prefetch", goType: "string",
		doc:      "is the prefetch mode: off, frugal, balanced or eager. Empty leaves it to the node.",
		help:     "How much spokes fetch ahead: off, frugal, balanced or eager. Default: each spoke's prefetch_mode.",
		flagTags: `clears:"update" placeholder:"MODE"`,
	},
	{
		name: "Audit", goType: "bool",
		doc:  "records who opens, changes, deletes or is refused which path. A change of it also applies to portals in use.",
		help: "Record who opens, changes, deletes or is refused which path, at every site. 'spokefs accesses' shows it.",
	},
	{
		name: "Delegations", goType: "bool",
		doc:  "lets NFS 4 clients have read delegations of live files, unless the node gives none at all.",
		help: "Let NFS 4 clients open live files from their caches without asking. Not for databases.",
	},
	{
		name: "Umask", goType: "string", policyType: "*uint16",
		doc: "replaces the clients' umask, if it is set (see Policy.NewMode). As text it is octal, such as 002.",
		help: "Replace the clients' umask for what they create, in every protocol. With 002 or 007, a file's group can edit it. " +
			"Default: each client's own, or 022.",
		flagTags: `clears:"update" placeholder:"OCTAL"`,
	},
	{
		name: "Snapshot", goType: "string", only: inRecord | inAPI | inFlags,
		doc: "names the snapshot that is shown, read-only, in place of the live tree.",
		help: "Show the subtree as it is in this snapshot, read-only. Best for a data set that many nodes read. Default: the live " +
			"tree.",
		flagTags: `clears:"update" placeholder:"NAME"`,
	},
	{
		name: "SnapshotRoot", goType: "fabric.Ino", only: inRecord | inPolicy,
		doc: "is the directory in a snapshot that the portal shows, or 0 for the live tree. The hub sets it. Once the snapshot is " +
			"removed, calls return Stale.",
	},
	{
		name: "SnapshotTaken", goType: "fabric.Time", only: inRecord | inPolicy,
		doc: "tells that snapshot from a later one with the same name or number. The hub sets it.",
	},
	{
		name: "Tenant", goType: "string", only: inPolicy,
		doc: "owns the portal's namespace. Only its users and S3 keys reach the portal; if it is empty, only those without one.",
	},
}
