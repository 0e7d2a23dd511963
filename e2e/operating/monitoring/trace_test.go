package monitoring

import (
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	otlp "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/spokefs/spokefs/e2e/harness"
)

// collector receives OTLP over HTTP.
type collector struct {
	mu    sync.Mutex      // guards spans
	spans map[string]span // by trace and span ID
}

type span struct{ name, service, parent string }

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var export otlp.ExportTraceServiceRequest
	if body, err := io.ReadAll(r.Body); err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, &export) != nil {
		http.Error(w, "not OTLP", http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, process := range export.ResourceSpans {
		service := ""
		for _, a := range process.Resource.Attributes {
			if a.Key == "service.name" {
				service = a.Value.GetStringValue()
			}
		}
		for _, scope := range process.ScopeSpans {
			for _, s := range scope.Spans {
				trace := hex.EncodeToString(s.TraceId) + "-"
				c.spans[trace+hex.EncodeToString(s.SpanId)] = span{s.Name, service, trace + hex.EncodeToString(s.ParentSpanId)}
			}
		}
	}
}

// chains returns a line for each span, with its ancestors before it. A root's parent comes first, as trace and span ID.
func (c *collector) chains() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var lines []string
	for id := range c.spans {
		line := ""
		for s, ok := c.spans[id]; ok; s, ok = c.spans[id] {
			line, id = " "+s.service+":"+s.name+line, s.parent
		}
		lines = append(lines, id+line)
	}
	return strings.Join(lines, "\n")
}

func TestOneTraceReachesFromTheClientToTheBucket(t *testing.T) {
	spans := &collector{spans: map[string]span{}}
	server := httptest.NewServer(spans)
	t.Cleanup(server.Close)
	tracing := fmt.Sprintf("[tracing]\nendpoint = %q\n", server.URL)
	w := open(t, harness.Spec{Config: tracing + "sample = 0\n"})
	for i, name := range []string{"fuse", "nfs", "s3"} {
		write(t, w.Hub, "/"+name, noise(byte(i), mib))
	}
	must(t, w.Hub.Stop()) // it keeps new packs in memory
	must(t, w.Hub.Start(t.Context()))
	spoke := join(t, w, harness.Spec{NFS: true, S3: true, Config: "prefetch = false\n" + tracing + "sample = 1\n"})
	var want []string
	for _, c := range clientsOf(t, w, spoke) {
		_, err := c.read(c.protocol)
		must(t, err)
		root := `(?m)^\w+- spokefs-spoke:` + c.protocol + `\.` + c.readOp
		want = append(want, root+` spokefs-spoke:spoke.wait_for_chunk$`, root+` spokefs-spoke:wan.Fetch\w* spokefs-hub:hub.Fetch\w* spokefs-hub:bucket.get$`)
		if c.protocol == "s3" { // the other protocols may have uploaded the file before they are asked to
			must(t, c.write("new", noise(9, 100_000)))
			want = append(want, `(?m)^\w+- spokefs-spoke:s3.put_object spokefs-spoke:spoke.flush spokefs-spoke:wan.Put spokefs-hub:hub.Put spokefs-hub:bucket.put$`)
		}
	}

	const caller = "0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331"
	request, err := http.NewRequest(http.MethodHead, spoke.Endpoint("s3")+"/main/s3", nil)
	must(t, err)
	request.Header.Set("traceparent", "00-"+caller+"-01")
	resp, err := http.DefaultClient.Do(request)
	must(t, err)
	resp.Body.Close()
	want = append(want, caller+" spokefs-spoke:s3.head_object")

	harness.Eventually(t, "the spans arrive", func() error {
		chains := spans.chains()
		for _, pattern := range want {
			if !regexp.MustCompile(pattern).MatchString(chains) {
				return fmt.Errorf("no %s in:\n%s", pattern, chains)
			}
		}
		return nil
	})
}
