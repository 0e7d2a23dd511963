package admin

import "net/http"

func consoleRoutes(*http.ServeMux, Node) {}
