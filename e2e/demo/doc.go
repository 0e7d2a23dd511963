// Package demo tests `spokefs demo` on a small tree.
package demo
