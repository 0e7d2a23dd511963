package api

import (
	"context"
	"fmt"
	"net/http"
)

// PutNamespaceWithChunkSize is PutNamespace with a mean chunk size, which an existing namespace must have too.
func (c *Client) PutNamespaceWithChunkSize(ctx context.Context, namespace string, bytes int64) (Namespace, error) {
	return c.PutNamespaceWith(ctx, NewNamespace{Name: namespace, ChunkSize: bytes})
}

// PutNamespaceWith is PutNamespace with options, such as the tenant.
func (c *Client) PutNamespaceWith(ctx context.Context, n NewNamespace) (Namespace, error) {
	r := at("/namespaces/%s", n.Name).with("chunk_size", fmt.Sprint(n.ChunkSize))
	if n.Tenant != "" || n.Bytes != 0 {
		r = r.with("tenant", n.Tenant).with("bytes", fmt.Sprint(n.Bytes))
	}
	return call[Namespace](ctx, c, http.MethodPut, r, nil)
}

// RemoveNamespaceWithFiles is RemoveNamespace for a namespace that has files. Its objects stay in the bucket.
func (c *Client) RemoveNamespaceWithFiles(ctx context.Context, namespace string, force bool) (Job, error) {
	target := at("/namespaces/%s", namespace).with("force", fmt.Sprint(force)).with("with_files", "true")
	return call[Job](ctx, c, http.MethodDelete, target, nil)
}
