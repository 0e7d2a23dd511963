package spokenode

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
)

func TestGoldenAttachment(t *testing.T) {
	text, err := os.ReadFile("testdata/attachment-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	var got attachment
	if err := json.Unmarshal(text, &got); err != nil || got != (attachment{1, peerSetting{"0.0.0.0:7073", "10.0.0.5:7073"}}) {
		t.Fatalf("%+v, %v", got, err)
	}
	if now, _ := json.Marshal(got); !bytes.Equal(now, bytes.TrimSpace(text)) {
		t.Errorf("the encoding has changed: %s", now)
	}
}
