// Package doctor examines a machine and the nodes that are configured on it. Gather collects facts, and Check turns
// them into findings without any I/O.
package doctor

import "time"

// Facts is everything that the checks look at. Errors are kept as text, and are empty if there was none.
type Facts struct {
	Machine Machine
	Nodes   []Node
}

// Machine holds the facts that do not depend on a config file.
type Machine struct {
	Now time.Time
	// ClockSynced is whether a time service has synchronized the kernel's clock; nil if that is unknown.
	ClockSynced *bool
	Kernel      string // the release, such as "6.1.0-18-amd64"
	FUSEError   string
	FUSEControl bool // the fusectl file system is mounted
	Swap        bool
	OpenFiles   uint64 // the hard limit
	// The largest TCP buffers, in bytes; 0 if unknown.
	TCPReceive, TCPSend int64
	// Congestion is TCP's default algorithm, and CongestionLoaded all that the kernel has; empty if unknown.
	Congestion       string
	CongestionLoaded []string
	NFSMounts        []NFSMount
}

// NFSMount is an NFS mount of this machine.
type NFSMount struct {
	Dir, Device  string
	ReadAheadKiB int64
}

// Node holds the facts about one config file. If ConfigError is set, nothing else is known.
type Node struct {
	File        string
	ConfigError string
	IsHub       bool
	WantsFUSE   bool

	Running     bool     // its admin socket accepts connections
	StatusError string   // of a running node
	Problems    []string // that a running node reports
	Alerts      []string // the codes of its findings, without repeats
	Level       uint32   // the cluster version of a running node, or 0

	Ports  []Port
	Disks  []Disk
	Bucket *Bucket // nil for a spoke, and for a directory

	// Of a spoke:
	JoinError           string
	CertFrom, CertUntil time.Time
	Hubs                []Port
	Content             []Port // those of Hubs that accept connections, tried as for content
}

// Port is an address, and the result of using it: connecting to it if something should be listening, else listening on it.
type Port struct{ Key, Address, Error string }

// Disk is a directory of a node, and the file system that it is on or would be created on.
type Disk struct {
	Key, Path  string
	Error      string
	Device     uint64
	Unsuitable string // why the file system is a poor choice
	Mode       uint32 // 0 if the directory does not exist yet
	Free       int64
	// Wanted is how much more the node's settings let it store there.
	Wanted int64
	Fsync  time.Duration // the median; 0 if it was not measured
	// WriteRate is in bytes per second, including an fsync; 0 if it was not measured.
	WriteRate float64
}

// Bucket is how a bucket has behaved with a small test object.
type Bucket struct {
	PlainHTTP       bool // to another machine
	AllowOverwrites bool // the setting

	Failed, Error string // the first request that failed, and why
	Overwrites    bool   // a conditional PUT replaced the object
	WrongRange    bool   // a ranged GET returned other bytes
	NotListed     bool
	NotDeleted    bool
	Latency       time.Duration  // of a GET
	ClockSkew     *time.Duration // this machine's clock minus the store's; nil if unknown

	Owner   string // the ID of the hub that the bucket belongs to; empty if it is unused
	Cluster string // the ID in the data directory; empty if no hub has run there
	// KeyError says why the master key does not fit the bucket.
	KeyError string
}
