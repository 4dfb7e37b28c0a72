// Package compat protects servers of release 0.2.0 from fields of gateways and policies that they would
// ignore. Within a region, a feature level prevents the write. Other regions receive a form of the record
// in which they admit less instead of more.
//
// The package is pure, and its functions are safe for concurrent use on different messages.
package compat
