package web

import (
	"bytes"
	"encoding/xml"
	"os"
	"testing"
)

func TestPropertiesGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/properties-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	all := decodeProperties(golden)
	if p := all[xml.Name{Space: "urn:example", Local: "title"}]; p.Lang != "en" || string(p.InnerXML) != "<b>bold</b>" {
		t.Errorf("decoded: %+v", all)
	}
	if got := encodeProperties(all); !bytes.Equal(got, bytes.TrimSpace(golden)) {
		t.Errorf("encoded: %s", got)
	}
}

func TestStoredPropertiesCannotForgeAListing(t *testing.T) {
	for _, property := range []string{
		`{"name": "a", "xml": "</a></D:prop><a>"}`,
		`{"name": "a", "xml": "</a><a>"}`,
		`{"name": "a", "xml": "<!--"}`,
		`{"name": "a b='c'", "xml": ""}`,
		`{"name": "", "xml": ""}`,
		`{"ns": "DAV:", "name": "getcontentlength", "xml": "0"}`,
	} {
		if got := decodeProperties([]byte(`{"version": 1, "properties": [` + property + `]}`)); len(got) > 0 {
			t.Errorf("%s is accepted", property)
		}
	}
}
