package s3

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/middlewares"
)

// If this fails after an upgrade of versitygw, look for an option that takes a listener or returns the application.
func TestTheUnexportedFieldIsTheApplicationThatHandlersGet(t *testing.T) {
	var ofHandler *fiber.App
	gateway, err := s3api.New(&store{}, middlewares.RootUserConfig{}, "region", &iam{}, nil, nil, nil, nil,
		s3api.WithQuiet(), s3api.WithConcurrencyLimiter(1, 1), s3api.WithMiddleware("/", func(c fiber.Ctx) error {
			ofHandler = c.App()
			return nil
		}))
	if err != nil {
		t.Fatal(err)
	}
	app, err := appOf(gateway)
	if err != nil {
		t.Fatal(err)
	}
	reply, err := app.Test(httptest.NewRequest(http.MethodGet, "/", nil), fiber.TestConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if ofHandler != app {
		t.Errorf("a handler gets %p, and the field has %p", ofHandler, app)
	}
}
