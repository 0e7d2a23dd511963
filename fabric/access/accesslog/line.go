package accesslog

import (
	"encoding/json"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

// appendLine appends an entry as a line of JSON. It writes the usual access by hand, because reflection took half of
// the audit's time.
func appendLine(p []byte, e *admin.AccessEntry) []byte {
	if e.UID == nil || e.RawPath != nil || e.RawTo != nil || e.Uncertain || !e.Until.IsZero() {
		text, _ := json.Marshal(e) // it fails only for a year beyond 9999
		return append(append(p, text...), '\n')
	}
	p = append(e.Time.AppendFormat(append(p, `{"time":"`...), time.RFC3339Nano), '"')
	p = appendField(p, "portal", e.Portal)
	p = appendField(p, "protocol", e.Protocol)
	p = appendField(p, "user", e.User)
	p = strconv.AppendUint(append(p, `,"uid":`...), uint64(*e.UID), 10)
	p = appendField(p, "client", e.Client)
	p = appendField(p, "action", e.Action)
	p = appendField(p, "path", e.Path)
	p = appendField(p, "to", e.To)
	if e.Inode != 0 {
		p = strconv.AppendUint(append(p, `,"inode":`...), e.Inode, 10)
	}
	return append(appendField(p, "refused", e.Refused), "}\n"...)
}

// appendField appends a field unless its value is empty.
func appendField(p []byte, name, value string) []byte {
	if value == "" {
		return p
	}
	p = append(append(append(p, `,"`...), name...), `":`...)
	for i := range len(value) {
		if c := value[i]; c < ' ' || c == '"' || c == '\\' {
			quoted, _ := json.Marshal(value)
			return append(p, quoted...)
		}
	}
	return append(append(append(p, '"'), value...), '"')
}
