// Package manual tests the manual: its links, its indexes, and the commands of docs/getting-started.md.
//
// Each "sh" block of the page runs in bash and must succeed. A "text" block that follows is its exact output. A comment
// on the line before a block changes that:
//
//	<!-- test: skip -->                     the block is not run
//	<!-- test: server; ready: COMMAND -->   its last line keeps running; the test continues once COMMAND succeeds
package manual
