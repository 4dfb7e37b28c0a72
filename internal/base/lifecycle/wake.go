package lifecycle

import "context"

// Wake signals the goroutine that receives from c, which has a buffer of one. It never blocks:
// signals that have not been received yet count as one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Await receives from c and returns true. It returns false if ctx is done first. If both are ready,
// either result is possible.
func Await[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}
