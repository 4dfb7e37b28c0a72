package federation

import "context"

// HandleLoad is the handler of noderpc.Load.
func (f *Federation) HandleLoad(_ context.Context, _ string, payload []byte) ([]byte, error) {
	return f.load.Handle(payload)
}

func (f *Federation) answerLoad(from [16]byte) ([]byte, error) {
	tenants, err := f.Admin().TenantsLinkedWith(from)
	if err != nil {
		return nil, err
	}
	return f.load.Answer(tenants)
}
