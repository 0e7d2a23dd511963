package harness

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

// WebClient makes requests of an endpoint "http" as a user. It trusts any server.
type WebClient struct {
	URL, User, Password string
	HTTP                *http.Client
}

// OpenWeb returns a client that ends with the test. addr is a URL, or host:port for TLS.
func OpenWeb(t TB, addr, user, password string) WebClient {
	if !strings.Contains(addr, "://") {
		addr = "https://" + addr
	}
	c := WebClient{addr, user, password, &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}}
	t.Cleanup(c.HTTP.CloseIdleConnections)
	return c
}

// Do makes a request, and returns the response with its body. target is encoded; headers are names and values.
func (c WebClient) Do(method, target string, body io.Reader, headers ...string) (*http.Response, []byte, error) {
	r, err := http.NewRequest(method, c.URL+target, body)
	if err != nil {
		return nil, nil, err
	}
	r.SetBasicAuth(c.User, c.Password)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := c.HTTP.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	return resp, answer, err
}

// ok is Do for a request that should succeed.
func (c WebClient) ok(method, target string, body []byte, headers ...string) ([]byte, error) {
	resp, answer, err := c.Do(method, target, bytes.NewReader(body), headers...)
	if err == nil && resp.StatusCode >= 300 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, target, resp.Status, answer)
	}
	return answer, err
}

func (c WebClient) change(method, target string, body []byte, headers ...string) error {
	_, err := c.ok(method, target, body, headers...)
	return err
}

func escapePath(prefix, name string) string {
	return (&url.URL{Path: path.Join(prefix, name)}).EscapedPath()
}

// DialHTTP returns a client of the files API at an endpoint "http".
func DialHTTP(t TB, addr, user, password string) Transfer {
	return restTransfer{OpenWeb(t, addr, user, password)}
}

type restTransfer struct{ WebClient }

func restURL(resource, name string) string { return escapePath("/api/v1/"+resource, name) }

func (c restTransfer) Put(name string, p []byte) error {
	return c.change("PUT", restURL("files", name), p)
}
func (c restTransfer) Get(name string) ([]byte, error) {
	return c.ok("GET", restURL("files", name), nil)
}
func (c restTransfer) Mkdir(name string) error { return c.change("POST", restURL("mkdir", name), nil) }
func (c restTransfer) Remove(name string) error {
	return c.change("DELETE", restURL("files", name), nil)
}

func (c restTransfer) Rename(from, to string) error {
	body, _ := json.Marshal(map[string]any{"to": to, "overwrite": true})
	return c.change("POST", restURL("move", from), body)
}

func (c restTransfer) getJSON(target string, v any) error {
	answer, err := c.ok("GET", target, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, v)
}

func (c restTransfer) Stat(name string) (TransferInfo, error) {
	var e struct {
		Type     string
		Size     int64
		UID, GID int
		Modified time.Time
	}
	err := c.getJSON(restURL("stat", name), &e)
	return TransferInfo{e.Size, e.Modified.Truncate(time.Second), e.Type == "directory", e.UID, e.GID}, err
}

func (c restTransfer) List(dir string) (names []string, err error) {
	for after := ""; ; {
		var page struct {
			Items []struct{ Name string }
			Next  string
		}
		err := c.getJSON(restURL("list", dir)+"?after="+after, &page)
		for _, e := range page.Items {
			names = append(names, e.Name)
		}
		if after = page.Next; after == "" {
			return names, err
		}
	}
}

// DialDAV returns a WebDAV client of an endpoint "http".
func DialDAV(t TB, addr, user, password string) Transfer {
	return davTransfer{OpenWeb(t, addr, user, password)}
}

type davTransfer struct{ WebClient }

func davURL(name string) string { return escapePath("/dav", name) }

func (c davTransfer) Put(name string, p []byte) error { return c.change("PUT", davURL(name), p) }
func (c davTransfer) Get(name string) ([]byte, error) { return c.ok("GET", davURL(name), nil) }
func (c davTransfer) Mkdir(name string) error         { return c.change("MKCOL", davURL(name), nil) }
func (c davTransfer) Remove(name string) error {
	return c.change("DELETE", davURL(name), nil, "Depth", "0")
}

func (c davTransfer) Rename(from, to string) error {
	return c.change("MOVE", davURL(from), nil, "Destination", c.URL+davURL(to))
}

type davEntry struct {
	Href       string    `xml:"href"`
	Size       int64     `xml:"propstat>prop>getcontentlength"`
	Modified   string    `xml:"propstat>prop>getlastmodified"`
	Collection *struct{} `xml:"propstat>prop>resourcetype>collection"`
}

// propfind returns at least one entry, and first that of name.
func (c davTransfer) propfind(name, depth string) ([]davEntry, error) {
	answer, err := c.ok("PROPFIND", davURL(name), nil, "Depth", depth)
	if err != nil {
		return nil, err
	}
	var all struct {
		Entries []davEntry `xml:"response"`
	}
	if err := xml.Unmarshal(answer, &all); err != nil || len(all.Entries) == 0 {
		return nil, fmt.Errorf("PROPFIND %s: %v: %s", name, err, answer)
	}
	return all.Entries, nil
}

func (c davTransfer) Stat(name string) (TransferInfo, error) {
	all, err := c.propfind(name, "0")
	if err != nil {
		return TransferInfo{}, err
	}
	modified, err := http.ParseTime(all[0].Modified)
	return TransferInfo{all[0].Size, modified, all[0].Collection != nil, -1, -1}, err
}

func (c davTransfer) List(dir string) (names []string, err error) {
	all, err := c.propfind(dir, "1")
	if err != nil {
		return nil, err
	}
	for _, e := range all[1:] {
		name, err := url.PathUnescape(path.Base(e.Href))
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}
