package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// OpenAPI returns the API's OpenAPI document. It needs no token.
func (c *Client) OpenAPI(ctx context.Context) (json.RawMessage, error) {
	return get[json.RawMessage](ctx, c, at("/openapi.json"))
}

// Status returns the status of the hub node that answers.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, at("/status"))
}

// Fabric returns the state of all hub and spoke nodes.
func (c *Client) Fabric(ctx context.Context) (Fabric, error) {
	return get[Fabric](ctx, c, at("/fabric"))
}

// Audit returns a page of the audit log, newest entry first.
func (c *Client) Audit(ctx context.Context, q AuditQuery) (AuditPage, error) {
	return get[AuditPage](ctx, c, resource{Prefix + "/audit", q.Values()})
}

// HubNodes lists the hub's nodes. A hub of one node may list none.
func (c *Client) HubNodes(ctx context.Context) ([]HubNode, error) {
	return list[HubNode](ctx, c, at("/hub/nodes"))
}

// HubNodeStatus returns the status of a hub node.
func (c *Client) HubNodeStatus(ctx context.Context, name string) (Status, error) {
	return get[Status](ctx, c, at("/hub/nodes/%s/status", name))
}

// RemoveHubNode removes a node from the hub, whether or not it is running.
func (c *Client) RemoveHubNode(ctx context.Context, name string) error {
	return c.delete(ctx, at("/hub/nodes/%s", name))
}

// CreateHubJoinToken returns a token with which one node joins the hub.
func (c *Client) CreateHubJoinToken(ctx context.Context, r HubJoinRequest) (JoinToken, error) {
	return post[JoinToken](ctx, c, at("/hub/join-tokens"), r)
}

// FinalizeUpgrade raises the cluster version. It cannot be undone.
func (c *Client) FinalizeUpgrade(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, at("/hub/finalize-upgrade"), nil)
}

// ConfirmRestore accepts a restore of the hub, and lets garbage collection delete packs again.
func (c *Client) ConfirmRestore(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, at("/hub/confirm-restore"), nil)
}

// Backups lists the backups of the metadata, oldest first.
func (c *Client) Backups(ctx context.Context) ([]Backup, error) {
	return list[Backup](ctx, c, at("/backups"))
}

// CreateBackup starts a backup of the metadata.
func (c *Client) CreateBackup(ctx context.Context) (Job, error) {
	return post[Job](ctx, c, at("/backups"), nil)
}

// Check starts a check of the metadata and the pack index.
func (c *Client) Check(ctx context.Context, r CheckRequest) (Job, error) {
	return post[Job](ctx, c, at("/checks"), r)
}

// DataKeys lists the keys that encrypt the bucket, without their secrets.
func (c *Client) DataKeys(ctx context.Context) ([]DataKey, error) {
	return list[DataKey](ctx, c, at("/encryption/keys"))
}

// RotateDataKey gives a namespace a new data key, or the backups if r is zero.
func (c *Client) RotateDataKey(ctx context.Context, r Rotation) error {
	return c.do(ctx, http.MethodPost, at("/encryption/keys"), r)
}

// RewrapDataKeys wraps all data keys with the current master key.
func (c *Client) RewrapDataKeys(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, at("/encryption/rewrap"), nil)
}

// Outcome looks up the result of an interrupted operation.
func (c *Client) Outcome(ctx context.Context, id string) (Outcome, error) {
	return get[Outcome](ctx, c, at("/outcomes/%s", id))
}

// Keys lists the S3 keys, without their secrets.
func (c *Client) Keys(ctx context.Context) ([]Key, error) {
	return list[Key](ctx, c, at("/keys"))
}

// CreateKey generates an S3 key, and returns it with its secret.
func (c *Client) CreateKey(ctx context.Context, k Key) (Key, error) {
	return post[Key](ctx, c, at("/keys"), k)
}

// PutKey creates or replaces an S3 key whose ID and secret the caller has chosen.
func (c *Client) PutKey(ctx context.Context, k Key) (Key, error) {
	return put[Key](ctx, c, at("/keys/%s", k.ID), k)
}

// RemoveKey removes an S3 key.
func (c *Client) RemoveKey(ctx context.Context, id string) error {
	return c.delete(ctx, at("/keys/%s", id))
}

// Jobs lists the running and the latest finished jobs of the hub nodes that are up, oldest first.
func (c *Client) Jobs(ctx context.Context) ([]Job, error) {
	return list[Job](ctx, c, at("/jobs"))
}

// Job returns one job.
func (c *Client) Job(ctx context.Context, id string) (Job, error) {
	return get[Job](ctx, c, at("/jobs/%s", id))
}

// CancelJob asks a job to stop. What it has done stays done.
func (c *Client) CancelJob(ctx context.Context, id string) (Job, error) {
	return post[Job](ctx, c, at("/jobs/%s/cancel", id), nil)
}

// Wait polls a job until it ends, and returns its error. It decodes the job's result into result, and reports to
// progress; either may be nil. The job goes on if ctx ends first.
func (c *Client) Wait(ctx context.Context, job Job, result any, progress func(Progress)) (err error) {
	for pause := 20 * time.Millisecond; job.State == JobRunning; pause = min(2*pause, time.Second) {
		if progress != nil {
			progress(job.Progress)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if job, err = c.Job(ctx, job.ID); err != nil {
			return err
		}
	}
	if job.Error != nil {
		return job.Error
	}
	if result == nil || job.Result == nil {
		return nil
	}
	return json.Unmarshal(job.Result, result)
}
