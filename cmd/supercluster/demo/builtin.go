package demo

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"supercluster/proxy"
	"supercluster/xds/resources"
)

// runBuiltin runs the gateway in this process, with its log in proxy.log. It returns nil if ctx ended it.
func runBuiltin(ctx context.Context, cfg Config) error {
	log, err := os.Create(filepath.Join(cfg.Dir, "proxy.log"))
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	home := cfg.Regions[0]
	err = proxy.Run(ctx, proxy.Config{
		Source: proxy.Source{Version: cfg.Version, Bootstrap: resources.EnvoyBootstrapOptions{
			ID: proxyID, Gateway: gatewayName, Servers: []string{home.GRPC}, Region: home.Name,
		}},
		Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	switch {
	case ctx.Err() != nil:
		return nil
	case err == nil:
		return fmt.Errorf("another process has taken over the proxy %s", proxyID)
	}
	return fmt.Errorf("the built-in proxy failed: %w", err)
}
