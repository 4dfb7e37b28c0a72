// Package netfilter installs the nftables rules of transparent proxying through netlink, and prints them in the syntax
// of nft. It changes only its own table, in one transaction. On systems other than Linux, it returns errors.
//
// All functions are safe for concurrent use.
package netfilter

// Table is the name of the table, whose family is inet.
const Table = "supercluster"
