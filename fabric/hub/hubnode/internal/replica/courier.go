package replica

import (
	"context"
	"crypto/hpke"
	"crypto/sha256"
	"encoding/hex"
	"errors"

	"github.com/spokefs/spokefs/storage"
)

// A standby needs the hub's recovery key, which must not be readable in the bucket. So it puts a public key into its reports, and
// the hub answers with the recovery key encrypted to that.

const (
	courierInfo = "spokefs recovery key for a standby 1"
	maxDelivery = 4 << 10 // bytes
)

// Courier is the standby's end. Its private key stays in memory. The zero value is ready, and is not safe for concurrent use.
type Courier struct{ key hpke.PrivateKey }

func (r Replica) deliveries() storage.Bucket { return prefixed{r.Plain, r.prefix() + "recovery-keys/"} }

func deliveryName(request []byte) string {
	sum := sha256.Sum256(request)
	return hex.EncodeToString(sum[:16])
}

// Request returns the value for Report.KeyRequest, which is nil before the first Receive.
func (c *Courier) Request() []byte {
	if c.key == nil {
		return nil
	}
	return c.key.PublicKey().Bytes()
}

// Receive returns what the hub has delivered, or nil if it has not answered the Request yet.
func (c *Courier) Receive(ctx context.Context, r Replica) (_ []byte, err error) {
	if c.key == nil {
		c.key, err = hpke.MLKEM768X25519().GenerateKey()
		return nil, err
	}
	p, err := readObject(ctx, r.deliveries(), deliveryName(c.Request()), maxDelivery)
	if errors.Is(err, storage.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return hpke.Open(c.key, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(courierInfo), p)
}

// Deliver answers a Report.KeyRequest, unless that has been done.
func (r Replica) Deliver(ctx context.Context, request, secret []byte) error {
	if _, err := r.deliveries().Size(ctx, deliveryName(request)); !errors.Is(err, storage.ErrNotExist) {
		return err
	}
	to, err := hpke.MLKEM768X25519().NewPublicKey(request)
	if err != nil {
		return err
	}
	p, err := hpke.Seal(to, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(courierInfo), secret)
	if err != nil {
		return err
	}
	return r.deliveries().Put(ctx, deliveryName(request), p)
}
