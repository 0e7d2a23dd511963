package system

import (
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

const kindEgressPrice byte = '$' // without a name

const maxEgressPrice = 1e6

// EgressPrice is what the operator pays for bytes that leave the hub. Only reports use it.
type EgressPrice struct {
	PerGiB   float64
	Currency string // an ISO 4217 code
}

// GetEgressPrice reads the price. Its Currency is empty if none was ever set.
func GetEgressPrice(v kv.View) EgressPrice {
	p, _ := get[EgressPrice](v, kindEgressPrice, "")
	return p
}

func setEgressPrice(v kv.View, p *EgressPrice) Result {
	if p.PerGiB < 0 || p.PerGiB > maxEgressPrice {
		return fail(fabric.Invalid, "the price must be from 0 to %.0f per GiB, got %g", maxEgressPrice, p.PerGiB)
	}
	if len(p.Currency) != 3 || strings.Trim(p.Currency, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != "" {
		return fail(fabric.Invalid, "the currency must be three capital letters, such as USD, got %.20q", p.Currency)
	}
	v.Set(key(kindEgressPrice, ""), encode(p))
	return Result{}
}
