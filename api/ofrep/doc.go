// Package ofrep serves the OpenFeature Remote Evaluation Protocol, version 0.3.
//
// It only translates. Each request becomes one call of FlagService, which authenticates,
// authorizes, counts and evaluates it like any other call. A Handler is safe for concurrent use.
package ofrep
