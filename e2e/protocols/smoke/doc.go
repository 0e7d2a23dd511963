// Package smoke is the end-to-end test that needs only Go: a hub and two spokes as processes with a new user's defaults,
// used through an NFS client and the AWS SDK.
package smoke
