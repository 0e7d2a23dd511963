package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// ResidencyManager is an optional interface of a Node that decides where namespaces may be cached.
type ResidencyManager interface {
	Residency(ctx context.Context, namespace string) (Residency, error)
	SetResidency(ctx context.Context, r ResidencySetting) (ResidencyEffect, error)
	SetLabels(ctx context.Context, l LabelSetting) (ResidencyEffect, error)
	// DiscardWrites has the nodes of a barred spoke delete their unpublished writes to a namespace.
	DiscardWrites(ctx context.Context, p PurgeTarget) error
	// WriteOff stops waiting for a node to confirm a purge, or for all nodes of a spoke.
	WriteOff(ctx context.Context, p PurgeTarget) error
	// SpokeNodes lists the nodes that have been given a disk key or were revoked.
	SpokeNodes(ctx context.Context) ([]SpokeNode, error)
	// RevokeNode makes the hub refuse SPOKE/NODE for good, including its disk key.
	RevokeNode(ctx context.Context, name string) error
}

// WritePublisher is an optional interface of a Node that can be told to publish.
type WritePublisher interface {
	// PublishWrites returns when the hub has the node's writes to a namespace.
	PublishWrites(ctx context.Context, namespace string) error
}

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

func residencyRoutes(mux *http.ServeMux, n Node) {
	if p, ok := n.(WritePublisher); ok {
		post(mux, "/v1/publish", func(ctx context.Context, namespace *string) (any, error) {
			return nil, p.PublishWrites(ctx, *namespace)
		})
	}
	m, ok := n.(ResidencyManager)
	if !ok {
		return
	}
	mux.HandleFunc("GET /v1/residency", func(w http.ResponseWriter, r *http.Request) {
		v, err := m.Residency(r.Context(), r.URL.Query().Get("namespace"))
		send(w, v, err)
	})
	mux.HandleFunc("GET /v1/spokes/nodes", func(w http.ResponseWriter, r *http.Request) {
		v, err := m.SpokeNodes(r.Context())
		send(w, v, err)
	})
	post(mux, "/v1/residency", func(ctx context.Context, r *ResidencySetting) (any, error) { return m.SetResidency(ctx, *r) })
	post(mux, "/v1/residency/discard", func(ctx context.Context, p *PurgeTarget) (any, error) { return nil, m.DiscardWrites(ctx, *p) })
	post(mux, "/v1/residency/write-off", func(ctx context.Context, p *PurgeTarget) (any, error) { return nil, m.WriteOff(ctx, *p) })
	post(mux, "/v1/spokes/labels", func(ctx context.Context, l *LabelSetting) (any, error) { return m.SetLabels(ctx, *l) })
	post(mux, "/v1/spokes/nodes/revoke", func(ctx context.Context, name *string) (any, error) { return nil, m.RevokeNode(ctx, *name) })
}

// Residency implements ResidencyManager.
func (c *Client) Residency(ctx context.Context, namespace string) (r Residency, err error) {
	err = c.call(ctx, http.MethodGet, "/v1/residency?namespace="+url.QueryEscape(namespace), nil, decodeInto(&r))
	return r, err
}

// SetResidency implements ResidencyManager.
func (c *Client) SetResidency(ctx context.Context, r ResidencySetting) (e ResidencyEffect, err error) {
	err = c.post(ctx, "/v1/residency", r, decodeInto(&e))
	return e, err
}

// SetLabels implements ResidencyManager.
func (c *Client) SetLabels(ctx context.Context, l LabelSetting) (e ResidencyEffect, err error) {
	err = c.post(ctx, "/v1/spokes/labels", l, decodeInto(&e))
	return e, err
}

// DiscardWrites implements ResidencyManager.
func (c *Client) DiscardWrites(ctx context.Context, p PurgeTarget) error {
	return c.post(ctx, "/v1/residency/discard", p, nil)
}

// WriteOff implements ResidencyManager.
func (c *Client) WriteOff(ctx context.Context, p PurgeTarget) error {
	return c.post(ctx, "/v1/residency/write-off", p, nil)
}

// SpokeNodes implements ResidencyManager.
func (c *Client) SpokeNodes(ctx context.Context) (all []SpokeNode, err error) {
	err = c.call(ctx, http.MethodGet, "/v1/spokes/nodes", nil, decodeInto(&all))
	return all, err
}

// RevokeNode implements ResidencyManager.
func (c *Client) RevokeNode(ctx context.Context, name string) error {
	return c.post(ctx, "/v1/spokes/nodes/revoke", name, nil)
}

// PublishWrites implements WritePublisher.
func (c *Client) PublishWrites(ctx context.Context, namespace string) error {
	return c.post(ctx, "/v1/publish", namespace, nil)
}
