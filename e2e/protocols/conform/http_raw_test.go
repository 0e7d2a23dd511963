package conform

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// badHTTP sends what no client should: each request is refused, or its connection ended, nothing is
// changed, and others are served as before.
func badHTTP(t *testing.T, endpoint string, c *s3.Client) {
	put(t, c, "stays", []byte("as it is"))
	count := func() int {
		out, err := c.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: aws.String("main")})
		if err != nil {
			t.Fatal(err)
		}
		return len(out.Contents)
	}
	before := count()
	const host = "Host: h\r\n"
	for name, text := range map[string]string{
		"no HTTP":                "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",
		"no version":             "PUT /main/bad\r\n\r\n",
		"no path":                "PUT  HTTP/1.1\r\n" + host + "\r\n",
		"a header without end":   "PUT /main/bad HTTP/1.1\r\n" + host + "X-Long: " + strings.Repeat("x", 1<<20) + "\r\n\r\n",
		"headers without end":    "PUT /main/bad HTTP/1.1\r\n" + host + strings.Repeat("X-More: x\r\n", 1<<17) + "\r\n",
		"a path without end":     "PUT /main/" + strings.Repeat("p", 1<<20) + " HTTP/1.1\r\n" + host + "\r\n",
		"negative length":        "PUT /main/bad HTTP/1.1\r\n" + host + "Content-Length: -1\r\n\r\nx",
		"length that is no size": "PUT /main/bad HTTP/1.1\r\n" + host + "Content-Length: 99999999999999999999999\r\n\r\nx",
		"unsigned":               "PUT /main/bad HTTP/1.1\r\n" + host + "Content-Length: 1\r\n\r\nx",
		"a chunk of no size":     "PUT /main/bad HTTP/1.1\r\n" + host + "Transfer-Encoding: chunked\r\n\r\nzz\r\nx\r\n0\r\n\r\n",
		"a digest that is none":  "PUT /main/bad HTTP/1.1\r\n" + host + "X-Amz-Content-Sha256: nonsense\r\nContent-Length: 1\r\n\r\nx",
		"no method":              " /main/stays HTTP/1.1\r\n" + host + "\r\n",
		"removal by a stranger":  "DELETE /main/stays HTTP/1.1\r\n" + host + "\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.Dial("tcp", strings.TrimPrefix(endpoint, "http://"))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			go conn.Write([]byte(text)) // the server may not want all of it
			conn.SetReadDeadline(time.Now().Add(time.Minute))
			r, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				if e, ok := err.(net.Error); ok && e.Timeout() {
					t.Error("neither answered nor closed")
				}
				return
			}
			defer r.Body.Close()
			if r.StatusCode < 400 {
				t.Errorf("answered %s", r.Status)
			}
		})
	}
	t.Run("a body that is cut off", func(t *testing.T) { cutOffPut(t, c, "stays") })
	if after := count(); after != before {
		t.Errorf("%d objects, there were %d", after, before)
	}
	if got := get(t, c, "stays", ""); string(got) != "as it is" {
		t.Errorf("an object is now %q", got)
	}
}

// cutOffPut sends half of a body that no checksum or signature covers, with a length and in chunks.
func cutOffPut(t *testing.T, c *s3.Client, key string) {
	signed, err := s3.NewPresignClient(c).PresignPutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("main"), Key: &key})
	if err != nil {
		t.Fatal(err)
	}
	u, _ := url.Parse(signed.URL)
	for _, framing := range []string{"Content-Length: 65536\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n10000\r\n"} {
		conn, err := net.Dial("tcp", u.Host)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\n%s%s", u.RequestURI(), u.Host, framing, strings.Repeat("x", 32768))
		conn.(*net.TCPConn).CloseWrite()
		if answer, _ := io.ReadAll(conn); strings.HasPrefix(string(answer), "HTTP/1.1 2") {
			t.Errorf("%q: answered %.40q", framing, answer)
		}
	}
}
