// Package spokefsv1 is version 1 of the gRPC protocol between spoke nodes and the hub.
// generate.sh generates the other files from the .proto files. Package fabric/wire is the
// only user, and docs/internals/protocols/wire.md explains the messages.
package spokefsv1
