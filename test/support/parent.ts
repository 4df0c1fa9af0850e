/** Exits when the parent does, even if that happened during startup. */
export function endWithParent(cleanUp: () => void = () => {}): void {
  const end = (): never => {
    cleanUp();
    process.exit();
  };
  process.on('disconnect', end);
  if (!process.connected) end();
}
