// Package servers implements the commands that run or prepare a node on this machine: server, dev, join and backup restore.
// They parse flags and print results, and leave the work to package node. A command is not safe for concurrent use.
package servers
