// Package operator tests a federation with seeded sequences of operator actions.
//
// Generate turns a seed into a Plan. Run applies the plan through a Driver, checks the recovery
// guarantees after each step, repairs the federation as an operator would, and checks that the
// regions converge. Shrink reduces a failing plan. RunData applies a plan of data through a
// DataDriver: it updates every kind of data between the steps, and reads all of it back after each.
//
// Of the product, the package imports only the messages of the API. The checker knows the actions,
// their results and what clients can read. A run belongs to one goroutine.
package operator
