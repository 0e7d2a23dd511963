package policy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Error says why a document was refused.
type Error struct {
	Reason string
	// Unsupported means that the document is valid in S3, but outside the subset. Reason then names the element.
	Unsupported bool
}

// Error implements error.
func (e *Error) Error() string { return e.Reason }

func malformed(format string, args ...any) error { return &Error{Reason: fmt.Sprintf(format, args...)} }

func unsupported(format string, args ...any) error {
	return &Error{Reason: fmt.Sprintf(format, args...), Unsupported: true}
}

// Parse reads the policy of a bucket. It fails with an *Error for anything that Decide would not honour.
func Parse(document []byte, bucket string) (*Policy, error) {
	top, err := members(document, "the policy", "Version", "Id", "Statement")
	if err != nil {
		return nil, err
	}
	if v := string(top["Version"]); v != "" && v != `"2012-10-17"` && v != `"2008-10-17"` {
		return nil, malformed("unknown version %.80s", v)
	}
	var list []json.RawMessage
	if json.Unmarshal(top["Statement"], &list) != nil && top["Statement"] != nil {
		list = []json.RawMessage{top["Statement"]}
	}
	if len(list) == 0 {
		return nil, malformed("the policy has no statement")
	}
	p := &Policy{statements: make([]statement, len(list))}
	for i, raw := range list {
		if err := p.statements[i].parse(raw, bucket); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// members reads a JSON object. If names are given, it may have no others. A repeated name is refused, since one of
// its values would be lost.
func members(raw []byte, what string, names ...string) (map[string]json.RawMessage, error) {
	d := json.NewDecoder(bytes.NewReader(raw))
	if first, _ := d.Token(); first != json.Delim('{') || !json.Valid(raw) {
		return nil, malformed("%s is not a JSON object", what)
	}
	out := map[string]json.RawMessage{}
	for d.More() {
		token, _ := d.Token()
		name, _ := token.(string)
		var value json.RawMessage
		if err := d.Decode(&value); err != nil || out[name] != nil {
			return nil, malformed("%s has %.80q twice", what, name)
		}
		if len(names) > 0 && !slices.Contains(names, name) {
			return nil, unsupported("%.80q in %s", name, what)
		}
		out[name] = value
	}
	return out, nil
}

// texts reads a string or boolean, or a list of them.
func texts(raw []byte, what string) (out []string, err error) {
	var value any
	json.Unmarshal(raw, &value) // a missing value stays nil
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	for _, v := range list {
		switch v.(type) {
		case string, bool:
			out = append(out, fmt.Sprint(v))
		default:
			return nil, malformed("%s must be a string or a list of strings", what)
		}
	}
	if len(out) == 0 {
		return nil, malformed("%s is empty", what)
	}
	return out, nil
}

func (s *statement) parse(raw []byte, bucket string) error {
	m, err := members(raw, "a statement", "Sid", "Effect", "Principal", "Action", "Resource", "Condition")
	if err != nil {
		return err
	}
	if s.deny = string(m["Effect"]) == `"Deny"`; !s.deny && string(m["Effect"]) != `"Allow"` {
		return malformed("Effect must be Allow or Deny")
	}
	if err := s.parsePrincipal(m["Principal"]); err != nil {
		return err
	}
	if err := s.parseResources(m["Resource"], bucket); err != nil {
		return err
	}
	if err := s.parseActions(m["Action"]); err != nil || m["Condition"] == nil {
		return err
	}
	return s.parseConditions(m["Condition"])
}

func (s *statement) parsePrincipal(raw []byte) (err error) {
	if bytes.HasPrefix(raw, []byte("{")) {
		m, err := members(raw, "Principal", "AWS")
		if err != nil {
			return err
		}
		raw = m["AWS"]
	}
	if s.keys, err = texts(raw, "Principal"); err != nil {
		return err
	}
	if slices.Contains(s.keys, "") {
		return malformed("a principal is empty")
	}
	s.everyone = slices.Contains(s.keys, "*")
	return nil
}

func (s *statement) parseResources(raw []byte, bucket string) error {
	all, err := texts(raw, "Resource")
	arn := "arn:aws:s3:::" + bucket
	for _, r := range all {
		switch pattern, ok := strings.CutPrefix(r, arn+"/"); {
		case strings.Contains(r, "${"):
			return unsupported("the variable in %.80q", r)
		case ok:
			s.objects = append(s.objects, pattern)
		case r == arn:
			s.bucket = true
		default:
			return unsupported("the resource %.80q, which is not %s or below it", r, arn)
		}
	}
	return err
}

// parseActions expands wildcards into the actions that apply to the statement's resources. It needs the principal too.
func (s *statement) parseActions(raw []byte) error {
	all, err := texts(raw, "Action")
	if err != nil {
		return err
	}
	known := slices.Sorted(maps.Keys(actions))
	for _, pattern := range all {
		found := false
		for _, a := range known {
			if !like(strings.ToLower(pattern), strings.ToLower(string(a))) {
				continue
			}
			found = true
			switch {
			case a.OnObject() && len(s.objects) == 0, !a.OnObject() && !s.bucket:
			case !s.deny && s.everyone && actions[a]&public == 0:
				return unsupported("allowing %s to everyone", a)
			case !s.deny && a.OwnerOnly() && !strings.ContainsAny(pattern, "*?"):
				return unsupported("allowing %s, which is for the bucket's owner alone", a)
			default:
				s.actions = append(s.actions, a)
			}
		}
		if !found {
			return unsupported("the action %.80q", pattern)
		}
	}
	if len(s.actions) == 0 {
		return malformed("no action of a statement applies to its resources")
	}
	return nil
}

func (s *statement) parseConditions(raw []byte) error {
	byOperator, err := members(raw, "Condition")
	for name, raw := range byOperator {
		byKey, err := members(raw, "a condition")
		if err != nil {
			return err
		}
		for key, raw := range byKey {
			values, err := texts(raw, "the value of a condition")
			if err != nil {
				return err
			}
			c, err := parseCondition(name, key, values)
			if err != nil {
				return err
			}
			s.conditions = append(s.conditions, c)
		}
	}
	return err
}
