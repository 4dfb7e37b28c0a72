// Package discovery follows other registries and keeps their instances registered here. Each
// subpackage is the Provider for one type of source.
//
// Providers run on the leader of the region.
package discovery
