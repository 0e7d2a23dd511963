package policy

import (
	"net/netip"
	"slices"
	"strings"
)

// The condition keys, in lower case.
const (
	SourceIP        = "aws:sourceip"
	SecureTransport = "aws:securetransport"
	Referer         = "aws:referer"
	Prefix          = "s3:prefix"
	Delimiter       = "s3:delimiter"
	CannedACL       = "s3:x-amz-acl"
)

// operator compares a request's value with one in a condition.
type operator struct {
	match   func(want, got string) bool
	negated bool
	keys    []string // that it can be used with
}

var textKeys = []string{Referer, Prefix, Delimiter, CannedACL}

var operators = map[string]operator{
	"StringEquals":    {equal, false, textKeys},
	"StringNotEquals": {equal, true, textKeys},
	"StringLike":      {like, false, textKeys},
	"StringNotLike":   {like, true, textKeys},
	"Bool":            {strings.EqualFold, false, []string{SecureTransport}},
	"IpAddress":       {inNetwork, false, []string{SourceIP}},
	"NotIpAddress":    {inNetwork, true, []string{SourceIP}},
}

func equal(a, b string) bool { return a == b }

// parseNetwork reads a network in CIDR form, or one address.
func parseNetwork(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	return netip.ParsePrefix(text)
}

func inNetwork(network, address string) bool {
	n, _ := parseNetwork(network) // checked by parseCondition
	a, err := netip.ParseAddr(address)
	return err == nil && n.Contains(a.Unmap())
}

type condition struct {
	operator
	ifExists bool
	key      string
	values   []string
}

func parseCondition(name, key string, values []string) (c condition, err error) {
	base, ifExists := strings.CutSuffix(name, "IfExists")
	op, ok := operators[base]
	c = condition{op, ifExists, strings.ToLower(key), values}
	switch {
	case !ok:
		return c, unsupported("the condition operator %.80q", name)
	case !slices.Contains(op.keys, c.key):
		return c, unsupported("the condition key %.80q with %s", key, name)
	}
	for _, v := range values {
		if _, err := parseNetwork(v); err != nil && c.key == SourceIP {
			return c, malformed("%.80q is not an address or a network", v)
		}
		if c.key == SecureTransport && !strings.EqualFold(v, "true") && !strings.EqualFold(v, "false") {
			return c, malformed("%.80q is neither true nor false", v)
		}
		if strings.Contains(v, "${") {
			return c, unsupported("the variable in %.80q", v)
		}
	}
	return c, nil
}

// holds evaluates the condition. As in S3, a negated one holds for a request that lacks its key.
func (c condition) holds(r Request) bool {
	got, ok := r.Value(c.key)
	if !ok {
		return c.ifExists || c.negated
	}
	return slices.ContainsFunc(c.values, func(want string) bool { return c.match(want, got) }) != c.negated
}

// limitsNetwork reports whether the condition admits only networks that are no larger than a /8, or a /32 in IPv6.
func (c condition) limitsNetwork() bool {
	return c.key == SourceIP && !c.negated && !slices.ContainsFunc(c.values, func(v string) bool {
		n, _ := parseNetwork(v)
		return n.Bits() < n.Addr().BitLen()/4
	})
}
