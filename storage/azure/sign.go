package azure

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"
	"golang.org/x/sync/singleflight"

	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// SignGet implements direct.Signer with a SAS. That cannot name a range, so the URL reads the whole object.
func (c *Client) SignGet(ctx context.Context, key string, _, _ int64, lifetime time.Duration) (string, error) {
	return c.sign(ctx, key, sas.BlobPermissions{Read: true}, lifetime)
}

// PutChecksum implements direct.Signer.
func (c *Client) PutChecksum() direct.Algorithm { return direct.MD5 }

// SignPut implements direct.Signer with a SAS, which may create the blob but not write to one. It covers no header and no size.
func (c *Client) SignPut(ctx context.Context, o direct.Object, lifetime time.Duration) (direct.Upload, error) {
	url, err := c.sign(ctx, o.Key, sas.BlobPermissions{Create: true}, lifetime)
	headers := map[string]string{"x-ms-blob-type": "BlockBlob", "If-None-Match": "*", "Content-MD5": o.EncodedSum()}
	return direct.Upload{URL: direct.URL(url), Headers: headers}, err
}

// sign returns a blob's URL with a SAS.
func (c *Client) sign(ctx context.Context, key string, may sas.BlobPermissions, lifetime time.Duration) (string, error) {
	a, err := c.account()
	if err != nil {
		return "", err
	}
	blob, expiry := a.container.NewBlobClient(key), time.Now().UTC().Add(lifetime)
	if a.access.key != "" {
		return blob.GetSASURL(may, expiry, nil)
	}
	if !a.access.usesIdentity() {
		return "", fmt.Errorf("%w: the hub needs the storage account's key, or its machine's or pod's identity", direct.ErrCannotSign)
	}
	delegated, err := a.keys.validAt(ctx, expiry)
	if err != nil {
		return "", fmt.Errorf("get a user delegation key, which needs the role Storage Blob Delegator on the account: %w", err)
	}
	query, err := sas.BlobSignatureValues{
		Protocol: sas.ProtocolHTTPS, ExpiryTime: expiry, Permissions: may.String(), ContainerName: c.cfg.Container, BlobName: key,
	}.SignWithUserDelegation(delegated)
	if err != nil {
		return "", err
	}
	return blob.URL() + "?" + query.Encode(), nil
}

const (
	keyUseTime     = 10 * time.Minute // bounds how long the hub signs with a key that was revoked
	keyRequestTime = 20 * time.Second
	clockSkew      = 15 * time.Minute
)

// delegationKeys gets and renews the key with which an identity signs.
type delegationKeys struct {
	service *service.Client
	renewal singleflight.Group
	current atomic.Pointer[delegationKey]
}

type delegationKey struct {
	credential *service.UserDelegationCredential
	expiry     time.Time
}

func (k *delegationKeys) validAt(ctx context.Context, t time.Time) (*service.UserDelegationCredential, error) {
	if key := k.current.Load(); key != nil && key.expiry.After(t) {
		return key.credential, nil
	}
	_, err, _ := k.renewal.Do("", func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), keyRequestTime) // others wait for it too
		defer cancel()
		start, expiry := time.Now().UTC().Add(-clockSkew), t.Add(keyUseTime).Truncate(time.Second)
		period := service.KeyInfo{Start: new(start.Format(sas.TimeFormat)), Expiry: new(expiry.Format(sas.TimeFormat))}
		credential, err := k.service.GetUserDelegationCredential(ctx, period, nil)
		if err == nil {
			k.current.Store(&delegationKey{credential, expiry})
		}
		return nil, err
	})
	if err != nil {
		return nil, refusal(err)
	}
	return k.current.Load().credential, nil
}
