package s3

import (
	"bufio"
	"io"
	"mime/multipart"
	"strings"
	"testing"
)

func TestAFormThatIsCutOffIsTheClientsFault(t *testing.T) {
	part, err := multipart.NewReader(strings.NewReader("--B\r\n\r\ncontent without an end"), "B").NextRawPart()
	if err != nil {
		t.Fatal(err)
	}
	file := &formFile{r: bufio.NewReader(part)}
	file.sizeBound(100)
	if _, err := io.ReadAll(file); codeOf(err) != "IncompleteBody" {
		t.Error(err)
	}
}
