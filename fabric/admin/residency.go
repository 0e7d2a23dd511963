package admin

import "net/http"

func residencyRoutes(*http.ServeMux, Node) {}
