package crash

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

func get(handle func()) error {
	server := httptest.NewServer(Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { handle() })))
	defer server.Close()
	_, err := server.Client().Get(server.URL)
	return err
}

func TestAPanicInAHandlerStopsTheProcess(t *testing.T) {
	testenv.Crashes(t, func() { get(func() { testenv.Panic() }) })
}

func TestAHandlerMayBreakOffItsResponse(t *testing.T) {
	if get(func() { panic(http.ErrAbortHandler) }) == nil {
		t.Error("the response was complete")
	}
}

func parse() { io.ReadAll(nil) }

// The panic begins in the standard library, and passes two guards.
func TestAPanicOfAParserFailsOnlyItsRequest(t *testing.T) {
	defer func(real []string) { parsers = real }(parsers)
	parsers = append(slices.Clone(parsers), "github.com/spokefs/spokefs/internal/crash.parse")
	err := get(func() {
		defer OnPanic()
		parse()
	})
	if err == nil || Panicking() {
		t.Errorf("the request ended with %v", err)
	}
}
