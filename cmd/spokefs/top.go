package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	tea "charm.land/bubbletea/v2"
	"golang.org/x/term"

	"github.com/spokefs/spokefs/fabric/admin"
)

type topCmd struct {
	target
	output
	Interval time.Duration `help:"Time that each view covers, from 100ms to 1m." default:"1s"`
	Once     bool          `help:"Print one view and exit. --json implies it, and so does output that is not a terminal."`
}

// Help is shown by --help.
func (topCmd) Help() string {
	return `Shows one node's throughput by protocol, its cache's hit ratio, its link to the hub, the jobs that read through it,
and the files that are read most. Reads that the kernel answers from its page cache do not reach the node.

Keys: space pauses, w sorts the files by waiting time or by bytes, q quits.`
}

// Validate is called when the command line is parsed.
func (c *topCmd) Validate() error {
	if c.Interval < admin.MinActivity || c.Interval > admin.MaxActivity {
		return fmt.Errorf("--interval must be between %v and %v, got %v", admin.MinActivity, admin.MaxActivity, c.Interval)
	}
	return nil
}

// Run implements the command.
func (c *topCmd) Run(ctx context.Context) error {
	node := c.spokeNode()
	first, err := node.Activity(ctx, c.Interval)
	if err != nil {
		return err
	}
	screen := topScreen{}.with(first)
	if c.Once || c.JSON || !term.IsTerminal(int(os.Stdout.Fd())) {
		return c.show(first, func() { fmt.Print(screen.render()) })
	}
	watch := func() tea.Msg {
		a, err := node.Activity(ctx, c.Interval)
		if err != nil {
			return err
		}
		return a
	}
	screen.live = true
	_, err = tea.NewProgram(topModel{screen, watch}, tea.WithContext(ctx), tea.WithoutSignalHandler()).Run()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// topModel implements tea.Model. One call of watch is always in progress or waiting to be retried.
type topModel struct {
	topScreen
	watch tea.Cmd // returns an admin.Activity or an error
}

// topRetry is the pause before a node that has gone is asked again.
const topRetry = time.Second

// Init implements tea.Model.
func (m topModel) Init() tea.Cmd { return m.watch }

// Update implements tea.Model.
func (m topModel) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case admin.Activity:
		if m.err = nil; !m.paused {
			m.topScreen = m.with(msg)
		}
		return m, m.watch
	case error:
		m.err = msg
		return m, tea.Tick(topRetry, func(time.Time) tea.Msg { return m.watch() })
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		switch msg.String() {
		case "q", "esc", "ctrl+c":
			return m, tea.Quit
		case "space":
			m.paused = !m.paused
		case "w":
			m.byWait = !m.byWait
		}
	}
	return m, nil
}

// View implements tea.Model.
func (m topModel) View() tea.View {
	v := tea.NewView(m.render())
	v.AltScreen = true
	return v
}
