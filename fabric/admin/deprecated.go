package admin

import (
	"context"
	"io"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

// These interfaces are released, and stay for programs that name them. No new one is added.

// AccessSetter is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type AccessSetter interface {
	SetAccess(ctx context.Context, a Access) error
}

// AccessAuditor is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type AccessAuditor interface {
	SearchAccesses(ctx context.Context, q AccessQuery) (AccessPage, error)
	ExportAccesses(ctx context.Context, q AccessQuery, w io.Writer) error
}

// Accounts is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type Accounts interface {
	Users(ctx context.Context) ([]User, error)
	SetUser(ctx context.Context, u User) error
	RemoveUser(ctx context.Context, name string) error
	SetPassword(ctx context.Context, p PasswordChange) error
	Groups(ctx context.Context) ([]UserGroup, error)
	SetGroup(ctx context.Context, g UserGroup) error
	RemoveGroup(ctx context.Context, name string) error
	APITokens(ctx context.Context, user string) ([]APIToken, error)
	CreateAPIToken(ctx context.Context, r TokenRequest) (APIToken, error)
	RemoveAPIToken(ctx context.Context, t TokenName) error
}

// Auditor is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type Auditor interface {
	Audit(ctx context.Context, q AuditQuery) (AuditPage, error)
}

// BackupLister is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type BackupLister interface {
	ListBackups(ctx context.Context) ([]string, error)
}

// Claimer is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type Claimer interface {
	SetClaim(ctx context.Context, c Claim) error
}

// SignInLinker is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type SignInLinker interface {
	CreateSignInLink(ctx context.Context, r SignInLinkRequest) (SignInLink, error)
}

// EgressPricer is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type EgressPricer interface {
	EgressPrice(ctx context.Context) (EgressPrice, error)
	SetEgressPrice(ctx context.Context, p EgressPrice) error
}

// FileCredentials is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type FileCredentials interface {
	SSHKeys(ctx context.Context, user string) ([]system.SSHKey, error)
	AddSSHKey(ctx context.Context, r SSHKeyRequest) (system.SSHKey, error)
	RemoveSSHKey(ctx context.Context, name SSHKeyName) error
	SetSMBPassword(ctx context.Context, r SMBPasswordRequest) (SMBPassword, error)
}

// Monitor is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type Monitor interface {
	Fabric(ctx context.Context) (Fabric, error)
	Activity(ctx context.Context, interval time.Duration) (Activity, error)
}

// SiteNode is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type SiteNode interface {
	AttachHub(ctx context.Context, r Attach) (AttachedHub, error)
	DetachHub(ctx context.Context, r Detach) error
	Drain(ctx context.Context) (Drained, error)
}

// NamespaceManager is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type NamespaceManager interface {
	Namespaces(ctx context.Context) ([]NamespaceInfo, error)
	CreateNamespaceWith(ctx context.Context, n NewNamespace) error
	RemoveNamespace(ctx context.Context, r NamespaceRemoval) (RemovedNamespace, error)
}

// Planner is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type Planner interface {
	SubmitPlan(ctx context.Context, doc io.Reader) (PlanResult, error)
}

// Inspector is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type Inspector interface {
	Jobs(ctx context.Context) ([]PrefetchReport, error)
	Explain(ctx context.Context, portal, path string) (prefetch.Explanation, error)
	Trace(ctx context.Context, portal string, duration time.Duration, w io.Writer) error
}

// TreeRemover is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type TreeRemover interface {
	RemoveTree(ctx context.Context, r TreeRemoval) error
}

// ResidencyManager is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type ResidencyManager interface {
	Residency(ctx context.Context, namespace string) (Residency, error)
	SetResidency(ctx context.Context, r ResidencySetting) (ResidencyEffect, error)
	SetLabels(ctx context.Context, l LabelSetting) (ResidencyEffect, error)
	DiscardWrites(ctx context.Context, p PurgeTarget) error
	WriteOff(ctx context.Context, p PurgeTarget) error
	SpokeNodes(ctx context.Context) ([]SpokeNode, error)
	RevokeNode(ctx context.Context, name string) error
}

// WritePublisher is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type WritePublisher interface {
	PublishWrites(ctx context.Context, namespace string) error
}

// TenantManager is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type TenantManager interface {
	Tenants(ctx context.Context) ([]Tenant, error)
	SetTenant(ctx context.Context, t Tenant) error
	RemoveTenant(ctx context.Context, name string) error
}

// Totals is a part of what a node serves.
//
// Deprecated: Handler finds each method by itself.
type Totals interface {
	Totals(ctx context.Context, r TotalsRequest) ([]Total, error)
	Sample(ctx context.Context, s Subtree) (Sample, error)
	Probe(ctx context.Context, s Sample) ([]PointState, error)
}
