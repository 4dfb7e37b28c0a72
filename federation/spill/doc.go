// Package spill divides the requests for a service between regions by their capacity.
//
// Every region solves the same problem from the demand of all regions, and uses its own part of the
// result. Demand is counted at the callers and does not depend on the result. So no region reacts to the
// decision of another, and late reports cannot make the shares oscillate.
//
// The package is pure. A Rate is not safe for concurrent use.
package spill
