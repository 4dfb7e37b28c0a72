package canary

import "testing"

// A fix that follows a rollback at once is not blamed for the errors in the report that spans both.
func TestWindow_ForgetsErrorsFromBeforeTheCandidate(t *testing.T) {
	var w Window
	mixed, clean := counts{succeeded: 400, refused: 100}, counts{succeeded: 500}
	if w.addCanary(mixed, false); w.candidate != mixed || w.whole || w.proven != 0 {
		t.Errorf("after a mixed report: %+v", w)
	}
	w.addCanary(clean, true)
	if w.addCanary(mixed, false); w.candidate != clean || w.proven != 500 {
		t.Errorf("after a whole one, and the mixed one of another canary: %+v", w)
	}
}
