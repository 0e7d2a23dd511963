const paths = {
  fabric: "M9 13a3 3 0 1 0 6 0a3 3 0 1 0-6 0M12 10V6M10 4a2 2 0 1 0 4 0a2 2 0 1 0-4 0M9.5 15L6 17.5M2.5 19a2 2 0 1 0 4 0a2 2 0 1 0-4 0M14.5 15l3.5 2.5M17.5 19a2 2 0 1 0 4 0a2 2 0 1 0-4 0",
  jobs: "M3 13h4l2.5-7l5 13l2.5-6h4",
  clients: "M3 5h18v11H3zM12 16v4M8 20h8",
  savings: "M3 6l7 7l3-3l8 8M21 12v6h-6",
  history: "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0M12 7v5l3.5 2",
  account: "M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4 21c0-8 16-8 16 0",
  data: "M3 5h6l2 3h10v11H3z",
  file: "M6 3h8l4 4v14H6zM14 3v4h4",
  setup: "M4 7h8M16 7h4M4 17h4M12 17h8M12 4.5v5h4v-5zM8 14.5v5h4v-5z",
  residency: "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0M3 12h18M12 3c-5 5-5 13 0 18c5-5 5-13 0-18",
  audit: "M5 3h14v18H5zM9 8h6M9 12h6M9 16h3",
  server: "M4 4h16v7H4zM4 13h16v7H4zM8 7.5h1M8 16.5h1",
  bucket: "M4 6c0-4 16-4 16 0s-16 4-16 0l2 13c1 2.5 11 2.5 12 0l2-13",
};

export type IconName = keyof typeof paths;

export const Icon = ({ name }: { name: IconName }) => <svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d={paths[name]} /></svg>;
