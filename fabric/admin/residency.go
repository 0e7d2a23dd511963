package admin

import (
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// ResidencySetting replaces a namespace's rule. The zero rule removes it.
type ResidencySetting struct {
	Namespace string               `json:"namespace"`
	Rule      system.ResidencyRule `json:"rule"`
	DryRun    bool                 `json:"dry_run,omitempty"`
}

// LabelSetting replaces all labels of a spoke.
type LabelSetting struct {
	Spoke  string        `json:"spoke"`
	Labels system.Labels `json:"labels"`
	DryRun bool          `json:"dry_run,omitempty"`
}

// ResidencyEffect is what a change of a rule or of labels does, or would do.
type ResidencyEffect struct {
	Applied  bool               `json:"applied"`
	Barred   []NamespaceAtSpoke `json:"barred,omitempty"`   // these are purged
	Admitted []NamespaceAtSpoke `json:"admitted,omitempty"` // these grants apply again
	Warnings []string           `json:"warnings,omitempty"`
}

// NamespaceAtSpoke is a namespace that a spoke is granted or has had.
type NamespaceAtSpoke struct {
	Namespace string `json:"namespace"`
	Spoke     string `json:"spoke"`
	Reason    string `json:"reason,omitempty"` // why it is barred
}

// PurgeTarget names the purge of a namespace at a spoke, or at one of its nodes.
type PurgeTarget struct {
	Namespace string `json:"namespace,omitempty"`
	Spoke     string `json:"spoke"`
	Node      string `json:"node,omitempty"`
}

// Residency is a namespace's rule, and where the namespace has been.
type Residency struct {
	Namespace     string               `json:"namespace"`
	Rule          system.ResidencyRule `json:"rule,omitzero"`
	RuleSet       time.Time            `json:"rule_set,omitzero"`
	RecordedSince time.Time            `json:"recorded_since,omitzero"` // unset if the hub keeps no records yet
	Sites         []ResidencySite      `json:"sites"`
}

// The states of a ResidencySite and of a ResidencyNode.
const (
	ResidencyAllowed     = "allowed"     // a site that the rule does not bar
	ResidencyBarred      = "barred"      // a site that has never had the namespace
	ResidencyHolding     = "holding"     // a node of an allowed site that may have data
	ResidencyPurging     = "purging"     // the purge is not confirmed yet
	ResidencyUnpublished = "unpublished" // all is purged but a journal with unpublished writes
	ResidencyPurged      = "purged"
	ResidencyWrittenOff  = "written-off" // not confirmed, and an administrator has stopped waiting
)

// ResidencySite is a spoke that is granted a namespace or has had it.
type ResidencySite struct {
	Spoke   string        `json:"spoke"`
	Labels  system.Labels `json:"labels"`
	State   string        `json:"state"`
	Reason  string        `json:"reason,omitempty"` // why it is barred
	Granted bool          `json:"granted"`
	First   time.Time     `json:"first,omitzero"` // unset if it has never had the namespace
	Barred  time.Time     `json:"barred,omitzero"`
	Purged  time.Time     `json:"purged,omitzero"` // when the last node confirmed
	// BeforeRecords means that nodes which are not listed may have had the namespace.
	BeforeRecords bool            `json:"before_records,omitempty"`
	Discard       bool            `json:"discard,omitempty"` // its unpublished writes are to be deleted
	LabelHistory  []LabelsSince   `json:"label_history,omitempty"`
	Nodes         []ResidencyNode `json:"nodes"`
}

// LabelsSince are the labels that a spoke had from some time on.
type LabelsSince struct {
	Since  time.Time     `json:"since"`
	Labels system.Labels `json:"labels"`
}

// ResidencyNode is a node that has had a namespace, or has confirmed that it has nothing of it.
type ResidencyNode struct {
	Node             string    `json:"node"`
	State            string    `json:"state"`
	First            time.Time `json:"first,omitzero"`
	Purged           time.Time `json:"purged,omitzero"`
	WrittenOff       time.Time `json:"written_off,omitzero"`
	Encrypted        bool      `json:"encrypted,omitempty"`
	UnpublishedFiles int       `json:"unpublished_files,omitempty"`
	UnpublishedBytes int64     `json:"unpublished_bytes,omitempty"`
	DiscardedFiles   int       `json:"discarded_files,omitempty"`
	Problem          string    `json:"problem,omitempty"` // why the purge fails
}

// SpokeNode is a node that has been given a disk key or was revoked.
type SpokeNode struct {
	Spoke      string    `json:"spoke"`
	Node       string    `json:"node"`
	Encrypted  bool      `json:"encrypted"`
	KeysIssued int       `json:"keys_issued"` // one for each start
	LastKey    time.Time `json:"last_key,omitzero"`
	Revoked    time.Time `json:"revoked,omitzero"`
}
