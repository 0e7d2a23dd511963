// This file keeps node_modules, which has Go files, out of the main module.
module github.com/spokefs/spokefs/cmd/spokefs/control/console/web

go 1.27
