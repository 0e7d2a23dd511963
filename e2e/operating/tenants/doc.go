// Package tenants runs two tenants at one spoke as real processes. Its tests try each protocol across their boundary,
// and its benchmark measures the shares of cache and link (make bench-tenants).
package tenants
