package accesslog

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

func FuzzLine(f *testing.F) {
	for _, text := range []string{"", "/plain", `/a","user":"mallory`, "/new\nline", `/back\`, "/<é>\u2028", "/\xff"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e := admin.AccessEntry{
			Time: time.Unix(1e9, 5).UTC(), Portal: "data", Protocol: "s3", User: text, UID: new(uint32), Client: "::1", Action: "rename", Inode: 7, Refused: text,
		}
		setPaths(&e, text, text)
		var got, want admin.AccessEntry
		reference, err := json.Marshal(e)
		must(t, err)
		must(t, json.Unmarshal(reference, &want))
		line := appendLine(nil, &e)
		if err := json.Unmarshal(line, &got); err != nil || !reflect.DeepEqual(got, want) || bytes.IndexByte(line, '\n') != len(line)-1 {
			t.Errorf("got %s, want %s: %v", line, reference, err)
		}
	})
}
