// Package terraform checks deploy/terraform with OpenTofu and mocks, and runs the instances' boot scripts against
// MinIO. Nothing here talks to AWS. It is outside CI: use 'make terraform'.
package terraform
