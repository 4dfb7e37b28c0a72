package fleet

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/bench/measure"
	"supercluster/test/testutil/wait"
)

// change gives an instance of a service a new weight. Its delay counts from the given time.
func (f *fleet) change(ctx context.Context, service int, began time.Time) error {
	return f.region.register(ctx, f.mesh.instance(service, changing, f.delivery.begin(service, began)))
}

// delivered waits until every sidecar has every change, and returns the delays.
func (f *fleet) delivered(ctx context.Context) (measure.Sample, error) {
	err := f.await(ctx, "deliveries of changes", func() int { return int(f.delivery.missing.Load()) })
	return measure.Summary(f.delivery.take(), 0), err
}

// ordinary returns the nth of the services other than the shared one.
func (f *fleet) ordinary(n int) int { return 1 + n%(len(f.mesh.names)-1) }

// oneByOne makes changes, each after the last has been delivered.
func (f *fleet) oneByOne(ctx context.Context, count int, service func(n int) int) (measure.Sample, error) {
	var delays []time.Duration
	for n := range count {
		if err := f.change(ctx, service(n), time.Now()); err != nil {
			return measure.Sample{}, err
		}
		one, err := f.delivered(ctx)
		if err != nil {
			return one, err
		}
		delays = append(delays, one.Max)
	}
	return measure.Summary(delays, 0), nil
}

func (f *fleet) singleChanges(ctx context.Context) (err error) {
	f.result.Change, err = f.oneByOne(ctx, f.opt.Changes, f.ordinary)
	return err
}

func (f *fleet) sharedChanges(ctx context.Context) (err error) {
	f.result.SharedChange, err = f.oneByOne(ctx, max(1, f.opt.Changes/10), func(int) int { return shared })
	return err
}

// churn makes changes at a fixed rate. A delay counts from when the change was due, so it includes any time that the
// change waited for its writer. The changes of one service have one writer, which keeps them in order.
func (f *fleet) churn(ctx context.Context) error {
	const writers = 256
	total := int(float64(f.opt.Rate) * f.opt.Duration.Seconds())
	began := time.Now()
	group, writing := errgroup.WithContext(ctx)
	for w := range writers {
		group.Go(func() error {
			for n := range total {
				service := f.ordinary(n)
				if service%writers != w {
					continue
				}
				due := began.Add(time.Duration(n) * time.Second / time.Duration(f.opt.Rate))
				if err := wait.Sleep(writing, time.Until(due)); err != nil {
					return err
				}
				if err := f.change(writing, service, due); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	elapsed := max(time.Since(began), f.opt.Duration)
	sample, err := f.delivered(ctx)
	sample.Operations, sample.Elapsed = total, elapsed
	f.result.Churn = sample
	return err
}
