// Package system is the state machine of a hub's system group, which records its namespaces, portals, spokes, join
// tokens, S3 keys, nodes, and the users, groups and tokens of the admin API. Like fabric/namespace it is pure: [Apply]
// takes a view of ordered keys and a committed [Command], and returns the same [Result] on every replica. Random values and
// times come with the command.
//
// Administration is rare, so commands and records are versioned JSON objects (docs/internals/formats/system.md). Unknown fields
// are refused.
//
// # Invariants
//
//   - Portals, access grants and roles refer to namespaces that exist.
//   - A token is redeemed at most Uses times, never after Expires, and only for its own spoke.
//   - Every command is idempotent. Repeating it changes nothing and succeeds, but a different one for the same name
//     fails with Exist.
package system
