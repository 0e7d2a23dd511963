package gateway

func consoleRules() []Rule { return nil }
