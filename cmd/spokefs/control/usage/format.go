package usage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

// fileName is in the hub node's data directory (docs/internals/formats/usage-history.md).
const fileName = "usage-history"

func header(body []byte) string {
	return fmt.Sprintf("spokefs usage-history 1 %08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

func encode(h *history) ([]byte, error) {
	body, err := json.Marshal(h)
	body = append(body, '\n')
	return append([]byte(header(body)+"\n"), body...), err
}

func decode(file []byte) (*history, error) {
	h := newHistory()
	if len(file) == 0 {
		return h, nil
	}
	first, body, _ := bytes.Cut(file, []byte("\n"))
	if string(first) != header(body) {
		return nil, errors.New("its version is unknown or its checksum is wrong")
	}
	return h, json.Unmarshal(body, h)
}
