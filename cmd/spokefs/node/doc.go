// Package node is a spokefs process: it opens a hub node (package hubnode) or a spoke node (package spokenode) on
// this machine, starts the front ends, serves the admin socket, and stops everything in order.
package node
