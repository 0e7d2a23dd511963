// Package access tests that no way into the files gives more than a file's own path. A seeded run makes random changes, and then
// tries each route to each file over each protocol, as each user. A model says who may read and write.
//
// To add a kind of change, add a row to steps. To add a way in, add a way in connect, and its limits to model.verdict.
package access
