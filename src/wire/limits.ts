/** The most bytes that a message needs besides its keys and values. */
export const MESSAGE_FRAME_BYTES = 1_024;

/** The most writes in one request. A leader refuses more, because each write costs it much more than its text does. */
export const MAX_FORWARDED = 1_000;
