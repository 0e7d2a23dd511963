package web

import (
	"regexp"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// ifList is a list of an If header: conditions that must all hold for one resource.
type ifList struct {
	resource   string // a URL; empty for that of the request
	conditions []ifCondition
}

// ifCondition has a lock token or an ETag.
type ifCondition struct {
	not         bool
	token, etag string
}

const maxIfItems = 256

var ifItem = regexp.MustCompile(`^[ \t]*(<[^>]+>|\[[^\]]+\]|\(|\)|(?i:not))[ \t]*`)

// parseIf parses the If header of WebDAV (RFC 4918, section 10.4).
func parseIf(header string) (lists []ifList, ok bool) {
	var list ifList
	var open, not bool
	for n := 0; header != ""; n++ {
		m := ifItem.FindStringSubmatch(header)
		if m == nil || n == maxIfItems {
			return nil, false
		}
		item := m[1]
		header = header[len(m[0]):]
		switch {
		case !open && item[0] == '<':
			list.resource = item[1 : len(item)-1]
		case !open && item == "(":
			open = true
		case open && item == ")" && !not && len(list.conditions) > 0:
			lists, list.conditions, open = append(lists, list), nil, false
		case open && item[0] == '<':
			list.conditions = append(list.conditions, ifCondition{not: not, token: item[1 : len(item)-1]})
			not = false
		case open && item[0] == '[':
			list.conditions = append(list.conditions, ifCondition{not: not, etag: item[1 : len(item)-1]})
			not = false
		case open && !not && strings.EqualFold(item, "not"):
			not = true
		default:
			return nil, false
		}
	}
	return lists, !open && len(lists) > 0
}

// evaluateIf returns the lock tokens in the request's If header, and Precondition if none of its lists holds.
func (r *request) evaluateIf() (tokens []string, err error) {
	header := r.Header.Get("If")
	if header == "" {
		return nil, nil
	}
	lists, ok := parseIf(header)
	if !ok {
		return nil, invalid("malformed If header")
	}
	result := error(fabric.Precondition)
	for _, list := range lists {
		name := r.path
		if list.resource != "" {
			if name, err = davPath(list.resource); err != nil {
				continue
			}
		}
		holds := true
		for _, c := range list.conditions {
			met, err := r.meets(name, c)
			if err != nil {
				return nil, err
			}
			holds, tokens = holds && met != c.not, append(tokens, c.token)
		}
		if holds {
			result = nil
		}
	}
	return tokens, result
}

// meets reports whether a resource has the lock or the ETag of a condition.
func (r *request) meets(name string, c ifCondition) (bool, error) {
	if c.token != "" {
		return r.server.locks.has(name, c.token), nil
	}
	info, err := r.fs.Stat(r.ctx, name)
	if userfs.IsMissing(err) {
		return false, nil
	}
	return c.etag == etagOf(info.Attr), err
}
