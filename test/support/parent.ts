/** Ends this process as soon as its parent does, also when that ended while this one began. */
export function endWithParent(cleanUp: () => void = () => {}): void {
  const end = (): never => {
    cleanUp();
    process.exit();
  };
  process.on('disconnect', end);
  if (!process.connected) end();
}
