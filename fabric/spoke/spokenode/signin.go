package spokenode

import "context"

// CheckSignIn has the hub check a client's password or token. The request and the answer are JSON.
func (r *Remote) CheckSignIn(ctx context.Context, request []byte) ([]byte, error) {
	return r.client.CheckSignIn(ctx, request)
}
