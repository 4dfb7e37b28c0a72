package cli

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
)

// CallCommand completes a command: it runs fn with Call.
func (a *App) CallCommand(cmd *cobra.Command, fn func(ctx context.Context, c *Client, args []string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Call(cmd, func(ctx context.Context, c *Client) error { return fn(ctx, c, args) })
	}
	return cmd
}

// WriteCommand completes a command: it runs fn with CallToWrite. message is the result of MessageFlag.
func (a *App) WriteCommand(cmd *cobra.Command, message *string, fn func(context.Context, *Client, []string, *pb.WriteOptions) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.CallToWrite(cmd, *message, func(ctx context.Context, c *Client, o *pb.WriteOptions) error { return fn(ctx, c, args, o) })
	}
	return cmd
}

// CallToWrite is Call for one write. It also gives fn the result of Client.WriteOptions.
func (a *App) CallToWrite(cmd *cobra.Command, message string, fn func(context.Context, *Client, *pb.WriteOptions) error) error {
	return a.Call(cmd, func(ctx context.Context, c *Client) error {
		options, err := c.WriteOptions(ctx, message)
		if err != nil {
			return err
		}
		return fn(ctx, c, options)
	})
}
