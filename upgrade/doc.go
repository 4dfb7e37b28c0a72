// Package upgrade is, with the state machine and the decoders, the only code that knows what earlier releases stored.
// It has three parts:
//
//   - Package floor defines the lowest feature level that serves. A region is raised to it through its log before any feature
//     starts, and older members and peers are refused.
//   - [Steps] are the leader's writes that bring old records up to date, where reading them in another way is not enough.
//   - Package normalize converts old values where they are decoded. It stays for good, because signed records, histories
//     and logs keep their bytes.
//
// Nothing here rewrites the rows of a stopped replica. Steps is safe for concurrent use.
package upgrade
