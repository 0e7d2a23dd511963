// Package console tests the web console in headless Chromium, against hubs and spokes that are real processes. The
// browser's part of each test is a flow in cmd/spokefs/control/console/web/test, which calls back here to act on the fabric.
package console
