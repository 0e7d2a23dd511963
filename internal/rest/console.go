package rest

func consoleRoutes() []Route { return nil }
