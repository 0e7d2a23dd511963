package admin

import "net/http"

func tenantRoutes(*http.ServeMux, Node) {}
