package admin

import (
	"cmp"
	"encoding/json"
	"unicode/utf8"

	"github.com/spokefs/spokefs/fabric"
)

// File is one entry of a directory listing.
type File struct {
	Name string      `json:"name"`
	Attr fabric.Attr `json:"attr"`
}

// fileJSON also carries the bytes of a name that is not UTF-8, which a JSON string would alter.
type fileJSON struct {
	Name    string      `json:"name"`
	Attr    fabric.Attr `json:"attr"`
	RawName []byte      `json:"raw_name,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (f File) MarshalJSON() ([]byte, error) {
	j := fileJSON{Name: f.Name, Attr: f.Attr}
	if !utf8.ValidString(f.Name) {
		j.RawName = []byte(f.Name)
	}
	return json.Marshal(j)
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *File) UnmarshalJSON(p []byte) error {
	var j fileJSON
	err := json.Unmarshal(p, &j)
	*f = File{cmp.Or(string(j.RawName), j.Name), j.Attr}
	return err
}
